// Subjects are the names of the advisory locks that keep writes in order. A write holds its subjects from
// before it waits for the event log's lock until it has committed or failed, so a later write with one of
// these subjects cannot overtake it.
//
// A write locks its subjects in alphabetical order, which prevents deadlocks: paths, ids, names, and entire
// requests. It waits in only one queue at a time, so the subject that a retry most likely shares comes first.
import type { Json } from '../../base/json.ts'
import type { Table } from './define.ts'
import { isUuid } from './uuid.ts'

/**
 * Returns a subject for each value by which a client can address the row. Row locks are not enough: a row
 * that is being created is invisible to the write that deletes it.
 */
export function subjectsOf(table: Table, values: Readonly<Record<string, Json | undefined>>): string[] {
  return Object.entries(values).flatMap(([column, value]) => {
    const isKey = column === 'id' || column === table.alias || table.fields[column]?.unique
    return isKey && typeof value === 'string' ? [subjectOf(table, value)] : []
  })
}

/** The subject leaves out the column, since a key in a path can be an id or a name. Ids ignore case. */
export function subjectOf({ name }: Pick<Table, 'name'>, key: string): string {
  const lower = key.toLowerCase()
  return `${isUuid(lower) ? 'id' : 'name'} ${name} ${lower}`
}
