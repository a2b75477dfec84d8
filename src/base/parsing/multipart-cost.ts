// Estimates the memory for parsing a multipart body. See DESIGN.md.
import { bytesPerMatch, countOf, stringBytesOf } from './text-cost.ts'

/**
 * Covers the parts, their names, and writing the body again.
 * @param bytesPerPart  the default suits plugins/kit/editing/multipart.ts
 */
export function multipartCost(body: Buffer, contentType: string, bytesPerPart = 700): number {
  // Parsers disagree on odd headers, so this counts every line that could be a boundary for any parser.
  const boundaries = [...contentType.matchAll(/boundary=(?:"([\w-]*)|([\w-]*))/gi)]
  const start = boundaries.length === 1 ? (boundaries[0]?.[1] ?? boundaries[0]?.[2]) : ''
  const delimiter = Buffer.from(`--${start}`)
  let bytes = 5 * body.length + stringBytesOf(body)
  let headEnd = 0
  for (let at = body.indexOf(delimiter); at >= 0; at = body.indexOf(delimiter, at + delimiter.length)) {
    bytes += bytesPerPart
    if (at < headEnd) continue
    const blankLine = body.indexOf('\r\n\r\n', at)
    headEnd = blankLine < 0 ? body.length : blankLine
    // A head is split into lines and parameters, and its name is unescaped.
    bytes += countOf(body.subarray(at, headEnd), '\n;%\\') * 3 * bytesPerMatch
  }
  return bytes
}
