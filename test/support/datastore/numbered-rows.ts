// SQL that fills a table with one row for each number of a range.

/** SQL expressions by column, in which `i` is the number of the row. */
export type Columns = Readonly<Record<string, string>>

/** Returns an expression for the id of row `i` in a table, so that other rows can refer to it. */
export function idIn(table: string): string {
  return `md5('${table}' || i)::uuid`
}

/** Returns an insert for the numbers from 1 to `count` that meet the condition `where`. */
export function insertNumbered(table: string, columns: Columns, count: number, where = 'true'): string {
  const names = Object.keys(columns).map((name) => `"${name}"`)
  return `
    insert into ${table} (${names})
    select ${Object.values(columns)} from generate_series(1, ${count}) i where ${where}`
}
