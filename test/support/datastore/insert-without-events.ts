/** Fills a table without events, which would take a minute per million rows. No node may run yet. */
export async function insertWithoutEvents(
  database: { query(text: string): Promise<unknown> },
  table: string,
  write: () => Promise<unknown>,
): Promise<void> {
  await database.query(`alter table ${table} disable trigger log_change`)
  await write()
  await database.query(`alter table ${table} enable always trigger log_change`)
  await database.query(`analyze ${table}`)
}
