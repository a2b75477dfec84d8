// Packs rows of one table into a single string, which is serialized once for all workers. The format is
// compact because most rows differ in only a few columns.
import type { Json, Row } from '../base/json.ts'

export interface PackedRows {
  /** The name of the table's entity. */
  readonly entity: string
  /** JSON of a `Content`. */
  readonly text: string
}

interface Content {
  readonly first: Row
  /** Columns in which the rows differ, and `id`. */
  readonly columns: readonly string[]
  /** Distinct values of these columns. */
  readonly values: readonly Json[]
  /** For each row, the index in `values` for each of `columns`. */
  readonly cells: readonly number[]
}

/**
 * Returns one part, or more if columns differ: rows that were written after a migration may have new ones.
 */
export function packRows(entity: string, rows: readonly Row[]): PackedRows[] {
  const [first] = rows
  if (!first) return []
  const names = Object.keys(first)
  const end = rows.findIndex((row) => !hasColumns(row, names))
  if (end > 0) return [rows.slice(0, end), rows.slice(end)].flatMap((part) => packRows(entity, part))

  const columns = names.filter((name) => {
    const value = first[name]
    return name === 'id' || rows.some((row) => row[name] !== value)
  })
  const indexes = new Map<Json, number>()
  const cells: number[] = []
  for (const row of rows) {
    for (const column of columns) {
      const value = row[column] as Json
      const index = indexes.get(value) ?? indexes.size
      if (index === indexes.size) indexes.set(value, index)
      cells.push(index)
    }
  }
  const content: Content = { first, columns, values: [...indexes.keys()], cells }
  return [{ entity, text: JSON.stringify(content) }]
}

/** @param share  returns an equal value that is in memory already, if there is one */
export function unpackRows({ text }: PackedRows, share = (value: Json) => value): Row[] {
  const { first, columns, values, cells } = JSON.parse(text) as Content
  const uses = new Uint32Array(values.length)
  for (const index of cells) (uses[index] as number)++
  // Values that only one row uses are not shared. They are the majority and rarely have an equal in memory,
  // so the search would take longer than the rest of the unpacking.
  const shared = values.map((value, i) => (uses[i] === 1 ? value : share(value)))
  const template = mapRow(first, share)
  const rows: Row[] = []
  for (let cell = 0; cell < cells.length; ) {
    const row: Record<string, Json> = { ...template }
    for (const column of columns) row[column] = shared[cells[cell++] as number] as Json
    rows.push(row)
  }
  return rows
}

/** Copies the row before it changes values: building it column by column takes ten times as long. */
export function mapRow(row: Row, change: (value: Json) => Json): Row {
  const copy: Record<string, Json> = { ...row }
  for (const column in copy) if (column !== 'id') copy[column] = change(copy[column] as Json)
  return copy
}

function hasColumns(row: Row, names: readonly string[]): boolean {
  let i = 0
  for (const name in row) if (names[i++] !== name) return false
  return i === names.length
}
