/**
 * Returns a flat, independent copy of a string. A V8 sliced string would keep the entire request head in
 * memory, and V8 is slow to compare sliced strings and to write concatenated ones.
 */
export function flatStringCopy(text: string): string {
  return Buffer.from(text, 'utf16le').toString('utf16le')
}
