// Hashes attributes such as passwords, so that Postgres stores a hash instead of the plaintext. Such
// attributes have `seal` in their field table.
import type { JsonObject, Row } from '../../base/json.ts'
import type { SecretHasher } from '../../model/secrets/secret-hasher.ts'
import type { Table } from '../../model/tables/define.ts'
import { trimText } from '../../model/tables/trimming.ts'

/** Hashing occupies a thread of libuv's pool, which files and DNS lookups need, too. */
export const concurrentHashesMax = 1

/** The plaintext values and their hashes, by attribute. */
export type AttributeHashes = ReadonlyMap<string, { readonly text: string; readonly sealed: string }>

/** Hashes attributes of `input`. Hashing is slow, so call this before a row is locked. */
export async function hashAttributes(
  { fields }: Table,
  input: JsonObject,
  hasher: SecretHasher,
): Promise<AttributeHashes> {
  const hashes = new Map<string, { text: string; sealed: string }>()
  for (const [name, field] of Object.entries(fields)) {
    const given = Object.hasOwn(input, name) ? input[name] : undefined
    if (!field.seal || typeof given !== 'string') continue
    // Validation trims, too, and `applyHashes` compares with its result.
    const text = trimText(field, given)
    if (text !== '') hashes.set(name, { text, sealed: await hasher.hash({ hash: field.seal }, text) })
  }
  return hashes
}

/** Puts the hashes into a validated row. A value that equals the stored one is a hash already, and stays. */
export function applyHashes(row: Row, hashes: AttributeHashes, current?: Row): Row {
  const changed = [...hashes].filter(([name, { text }]) => row[name] === text && current?.[name] !== text)
  return { ...row, ...Object.fromEntries(changed.map(([name, { sealed }]) => [name, sealed])) }
}
