// Formats tables. Cells are never empty, so scripts can split lines at spaces.
import { stripVTControlCharacters } from 'node:util'

export interface Column<Row> {
  readonly title: string
  /** Text for a row, perhaps coloured. */
  readonly cell: (row: Row, index: number) => string
  /** Default: left. */
  readonly align?: 'right'
  /** Set for a column that may be dropped if the table is too wide. The lowest value is dropped first. */
  readonly importance?: number
}

export const unknownCell = '-'

/** Columns are as wide as their longest cell, with two spaces in between. The heading has the titles. */
export function tableLines<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  { heading } = { heading: true },
): string[] {
  const lines = rows.map((row, i) => columns.map(({ cell }) => cell(row, i)))
  if (heading) lines.unshift(columns.map(({ title }) => title))
  const widths = columns.map((_, i) => Math.max(0, ...lines.map((cells) => shownWidth(cells[i] as string))))
  const padded = (text: string, i: number) => {
    const spaces = ' '.repeat((widths[i] as number) - shownWidth(text))
    return columns[i]?.align === 'right' ? spaces + text : text + spaces
  }
  return lines.map((cells) => cells.map(padded).join('  ').trimEnd())
}

/** Formats name-value pairs as two columns. */
export function pairLines(pairs: readonly (readonly [name: string, text: string])[]): string[] {
  const columns = [0, 1].map((i) => ({ title: '', cell: (pair: readonly string[]) => pair[i] as string }))
  return tableLines(pairs, columns, { heading: false })
}

/** Formats a table with a heading, and drops columns until the lines fit. */
export function fittingLines<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  width: number,
): string[] {
  const lines = tableLines(rows, columns)
  const [least] = columns
    .filter(({ importance }) => importance !== undefined)
    .sort((a, b) => (a.importance ?? 0) - (b.importance ?? 0))
  if (!least || lines.every((line) => shownWidth(line) <= width)) return lines
  return fittingLines(
    rows,
    columns.filter((column) => column !== least),
    width,
  )
}

/** Width without escape sequences. */
export function shownWidth(text: string): number {
  return stripVTControlCharacters(text).length
}
