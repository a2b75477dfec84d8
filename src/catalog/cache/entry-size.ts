// Estimates the bytes that an entry takes of V8's heap. Values are JSON, as rows are.
// `npm run bench -- memory` compares the estimates with the heap of Node 24; they differ by less than a
// tenth.

const wordBytes = 8
/**
 * The objects of the entry, its slot in the cache's map, free slots included, and the parts of a concatenated
 * key.
 */
const overheadBytes = 120
/** The slot of an entry without a value in the set of negative keys. */
const negativeSlotBytes = 48
const objectHeadBytes = 3 * wordBytes
const arrayHeadBytes = 4 * wordBytes
/** V8 keeps the elements of an array in an object of their own. */
const elementsHeadBytes = 2 * wordBytes
const stringHeadBytes = 2 * wordBytes
/** V8 boxes numbers that have a fraction or more than 31 bits. */
const boxedNumberBytes = 2 * wordBytes

export function entryBytes(key: string, value: unknown): number {
  return overheadBytes + stringBytes(key) + (value === null ? negativeSlotBytes : valueBytes(value))
}

function valueBytes(value: unknown): number {
  if (typeof value === 'string') return stringBytes(value)
  if (typeof value === 'number') return (value | 0) === value ? 0 : boxedNumberBytes
  if (typeof value !== 'object' || value === null) return 0
  const parts = Object.values(value)
  let bytes = objectHeadBytes
  if (Array.isArray(value)) bytes = arrayHeadBytes + (parts.length > 0 ? elementsHeadBytes : 0)
  for (const part of parts) bytes += wordBytes + valueBytes(part)
  return bytes
}

/** V8 takes one byte per character of a Latin-1 string, else two, and shares the strings of one character. */
function stringBytes(text: string): number {
  if (text.length <= 1) return 0
  const bytes = /[^\0-\xff]/.test(text) ? 2 * text.length : text.length
  return stringHeadBytes + Math.ceil(bytes / wordBytes) * wordBytes
}
