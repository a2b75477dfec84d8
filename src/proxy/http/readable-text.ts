/** Decodes a value. Headers are bytes, one character each, and usually UTF-8 if they are not ASCII. */
export function readableText(bytes: string): string {
  if (!/[\x80-\xff]/.test(bytes)) return bytes
  const text = Buffer.from(bytes, 'latin1').toString('utf8')
  // Other encodings stay as they are, byte for byte.
  return text.includes('\uFFFD') ? bytes : text
}
