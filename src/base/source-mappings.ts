// Looks up one location in the `mappings` of a source map (ECMA-426). `SourceMap` from node:module first
// builds an array for every mapping. That blocks a node for about 100 ms per map, just when it has an error
// to report.

/** All numbers count from 0. */
export interface MappedLocation {
  /** Index in the map's `sources`. */
  readonly source: number
  readonly line: number
  readonly column: number
}

const base64 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'
const digits = Int8Array.from({ length: 128 }, (_, code) => base64.indexOf(String.fromCharCode(code)))
const continuationBit = 0b10_0000
const semicolon = 0x3b

/** Returns the last mapping in `line` that begins at `column` or before it. */
export function findMapping(mappings: string, line: number, column: number): MappedLocation | undefined {
  // A segment has the differences to the previous one: generated column, source, line, column and name.
  const sums: [number, number, number, number, number] = [0, 0, 0, 0, 0]
  let found: MappedLocation | undefined
  let linesLeft = line
  let field = 0
  let bits = 0
  let shift = 0
  for (let at = 0; linesLeft >= 0 && at < mappings.length; at++) {
    const code = mappings.charCodeAt(at)
    const digit = digits[code] ?? -1
    if (digit < 0) {
      field = 0
      if (code !== semicolon) continue
      linesLeft--
      sums[0] = 0
      continue
    }
    bits |= (digit & ~continuationBit) << shift
    shift += 5
    if (digit & continuationBit) continue
    // The lowest bit is the sign.
    sums[field] = (sums[field] as number) + (bits & 1 ? -(bits >>> 1) : bits >>> 1)
    bits = 0
    shift = 0
    if (++field === 4 && linesLeft === 0 && sums[0] <= column)
      found = { source: sums[1], line: sums[2], column: sums[3] }
  }
  return found
}
