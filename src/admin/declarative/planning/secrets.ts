// Replaces the secrets of a file with their hashes. Hashing gives a different result each time, so an
// unchanged secret keeps its stored hash. Otherwise every plan would show a change.
import type { Row } from '../../../base/json.ts'
import type { SecretHasher } from '../../../model/secrets/secret-hasher.ts'
import type { Entry } from '../entry.ts'
import type { StoredRows } from './matching.ts'

/** @returns  the number of secrets that were compared or hashed, which takes up to 30 ms each */
export async function hashSecrets(
  entries: readonly Entry[],
  stored: StoredRows,
  hasher: SecretHasher,
): Promise<number> {
  const rowOf = rowFinder(stored)
  const withSecrets = entries.filter(({ entity }) => entity.hashed)
  const hashed = withSecrets.map(async (entry): Promise<boolean> => {
    const { entity, fields, header } = entry
    const field = entity.hashed
    const text = field && fields[field.name]
    if (!field || typeof text !== 'string' || !field.isUsed(fields)) return false
    const isHash = header.isHashed || field.isHash(text)
    const row = rowOf(entry)
    if (row?.[field.name] === text && (isHash || field.isUsed(row))) return false
    const isSame = row && field.isUsed(row) && (await hasher.isSecretOf(field, row, text, isHash))
    if (isSame) entry.fields = { ...fields, [field.name]: row[field.name] ?? null }
    else if (!isHash) entry.fields = { ...fields, [field.name]: await hasher.hash(field, text) }
    return row !== undefined || !isHash
  })
  return (await Promise.all(hashed)).filter(Boolean).length
}

/**
 * Returns a function that finds an entry's stored row by id, or else by name, in the same order as
 * `Matching`.
 */
function rowFinder(stored: StoredRows): (entry: Entry) => Row | undefined {
  const rows = new Map<string, Row>()
  return ({ entity: { name, key = 'id' }, fields }) => {
    if (!rows.has(name)) {
      rows.set(name, {})
      for (const row of stored.get(name) ?? [])
        for (const field of ['id', key]) rows.set(`${name} ${field} ${row[field]}`, row)
    }
    return rows.get(`${name} id ${fields.id}`) ?? rows.get(`${name} ${key} ${fields[key]}`)
  }
}
