// Wraps text at the width of the terminal.
import { shownWidth } from './table.ts'

/** Longer lines are hard to read. */
const widthMax = 100

/** Other output, such as a pipe, is not wrapped. */
export function widthOf(stream: NodeJS.WritableStream): number {
  const { isTTY, columns } = stream as Partial<NodeJS.WriteStream>
  // Some terminals, such as those of containers, report a width of 0.
  return isTTY ? Math.min(columns || 80, widthMax) : Number.POSITIVE_INFINITY
}

/** @param start  the prefix of the first line; later lines are indented by its width */
export function wrapped(text: string, width: number, start = ''): string[] {
  const indent = ' '.repeat(shownWidth(start))
  const [first = '', ...words] = text.split(' ')
  const lines = [start + first]
  for (const word of words) {
    const line = `${lines.at(-1)} ${word}`
    if (shownWidth(line) > width) lines.push(indent + word)
    else lines[lines.length - 1] = line
  }
  return lines
}
