// Reads related rows within the statement that finds a row, so that they have the same stamp (log position).
import { type RawBuilder, sql } from 'kysely'
import type { Row } from '../../base/json.ts'
import type { RelatedRows, Relation } from './store.ts'

/** A longer list is left to a lookup of its own, so that requests which never use it do not wait for it. */
export const relatedRowsMax = 100

/**
 * A row with the result of `selectRelated`: for each relation the rows that it leads to, or null if there are
 * no such rows.
 */
export interface RowTree {
  readonly image: Row
  readonly related: readonly (readonly RowTree[] | null)[]
}

/** Returns an expression for `RowTree.related` of the row with the table alias `from`. */
export function selectRelated(from: string, relations: readonly Relation[]): RawBuilder<unknown> {
  const alias = `${from}_`
  const row = sql.id(alias)
  const lists = relations.map(
    ({ column, entity, lookup, next }) => sql`(
      select jsonb_agg(jsonb_build_object('image', to_jsonb(${row}), 'related', ${selectRelated(alias, next)})
        order by ${row}.created_at, ${row}.id)
      from (
        select * from ${sql.table(entity.name)} ${row}
        where ${sql.id(alias, lookup.by[0] as string)} = ${sql.id(from, column)} limit ${sql.lit(relatedRowsMax + 1)}
      ) ${row})`,
  )
  return sql`jsonb_build_array(${sql.join(lists, sql`, `)})`
}

/** Returns the lookup results in a tree, except for those that `relatedRowsMax` has truncated. */
export function relatedRowsOf({ image, related }: RowTree, relations: readonly Relation[]): RelatedRows[] {
  return relations.flatMap(({ column, entity, lookup, next }, i) => {
    const key = image[column]
    const trees = related[i] ?? []
    if (typeof key !== 'string' || trees.length > relatedRowsMax) return []
    const rows = trees.map((tree) => tree.image)
    return [{ entity, lookup, key, rows }, ...trees.flatMap((tree) => relatedRowsOf(tree, next))]
  })
}
