// Hashes a JSON value without serializing it, which would copy each of its long strings.
import { createHash, type Hash } from 'node:crypto'
import type { Json } from './json.ts'

/** Returns a key for use within this process. The order of an object's members counts. */
export function jsonDigest(value: Json): string {
  const hash = createHash('sha256')
  addValue(hash, value)
  return hash.digest('base64')
}

function addValue(hash: Hash, value: Json): void {
  // UTF-8 would give all lone surrogates the same bytes.
  if (typeof value === 'string') hash.update(`"${value.length}:`).update(value, 'utf16le')
  else if (typeof value !== 'object' || value === null) hash.update(`${value},`)
  else {
    const isList = Array.isArray(value)
    hash.update(isList ? '[' : '{')
    for (const part of isList ? value : Object.entries(value).flat()) addValue(hash, part)
    hash.update(']')
  }
}
