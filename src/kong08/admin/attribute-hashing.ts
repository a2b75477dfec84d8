// Seals attributes such as passwords: Postgres stores a hash instead of the text.
import type { JsonObject, Row } from '../../base/json.ts'
import type { SecretHasher } from '../../model/secrets/secret-hasher.ts'
import type { Table } from '../../model/tables/define.ts'
import { trimText } from '../../model/tables/trimming.ts'

/** Hashing occupies a thread of libuv's pool, which files and DNS lookups need, too. */
export const sealsAtOnce = 1

/** Texts and their hashes, by attribute. */
export type Seals = ReadonlyMap<string, { readonly text: string; readonly sealed: string }>

/** Seals attributes of `input`. Hashing is slow, so call this before a row is locked. */
export async function sealAttributes(
  { fields }: Table,
  input: JsonObject,
  hasher: SecretHasher,
): Promise<Seals> {
  const seals = new Map<string, { text: string; sealed: string }>()
  for (const [name, field] of Object.entries(fields)) {
    const given = Object.hasOwn(input, name) ? input[name] : undefined
    if (!field.seal || typeof given !== 'string') continue
    // Validation trims, too, and `applySeals` compares with its result.
    const text = trimText(field, given)
    if (text !== '') seals.set(name, { text, sealed: await hasher.hash({ hash: field.seal }, text) })
  }
  return seals
}

/** Puts seals into a validated row. A value that equals the stored one is a hash already, and stays. */
export function applySeals(row: Row, seals: Seals, current?: Row): Row {
  const changed = [...seals].filter(([name, { text }]) => row[name] === text && current?.[name] !== text)
  return { ...row, ...Object.fromEntries(changed.map(([name, { sealed }]) => [name, sealed])) }
}
