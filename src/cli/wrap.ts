// Breaks sentences at the width of the terminal.
import { shownWidth } from './table.ts'

/** Longer lines are hard to read. */
const widthMax = 100

/** Other output, such as a pipe, gets whole lines. */
export function widthOf(stream: NodeJS.WritableStream): number {
  const { isTTY, columns } = stream as Partial<NodeJS.WriteStream>
  // Some terminals, such as those of containers, say that they have none.
  return isTTY ? Math.min(columns || 80, widthMax) : Number.POSITIVE_INFINITY
}

/** @param start  of the first line; the others are indented as far */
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
