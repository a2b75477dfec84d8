// Reads the lines of a file with tokens or keys.
import { decodeText } from '../base/text.ts'

export interface ListLine {
  /** The first line has 1. */
  readonly number: number
  readonly text: string
}

/** Returns the lines that have more than a comment. A `#` within a word begins no comment. */
export function parseListFile(bytes: Buffer): ListLine[] {
  // Tokens and keys are ASCII, so a comment in a legacy encoding must not spoil the file.
  const content = decodeText(bytes) ?? bytes.toString('utf8')
  return content
    .split(/\r\n|\r|\n/)
    .map((line, index) => ({ number: index + 1, text: line.replace(/(^|\s)#.*/s, '').trim() }))
    .filter(({ text }) => text !== '')
}
