// Reads the lines of a file with tokens or keys.
import { decoderFor } from '../base/text-decoding.ts'

export interface ListLine {
  /** The line number, starting at 1. */
  readonly number: number
  readonly text: string
}

/** Returns the lines that have more than a comment. A `#` inside a word does not start a comment. */
export function parseListFile(bytes: Buffer): ListLine[] {
  // Tokens and keys are ASCII, so a comment in a legacy encoding must not make the file invalid.
  return decoderFor(bytes)
    .decode(bytes)
    .split(/\r\n|\r|\n/)
    .map((line, index) => ({ number: index + 1, text: line.replace(/(^|\s)#.*/s, '').trim() }))
    .filter(({ text }) => text !== '')
}
