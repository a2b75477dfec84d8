// The secondary indexes of the change log (the `events` table). Migrations run in a transaction, where
// building an index would block all writes, so nodes build these indexes after the migrations
// (src/datastore/postgres/log-indexes.ts).
import { type KyselyPlugin, RawNode, sql } from 'kysely'
import type { Migration } from 'kysely/migration'

export interface LogIndex {
  readonly name: string
  /**
   * Returns the SQL that follows `on events`, given the quoted schema. If you change a definition, also
   * change the index name.
   */
  readonly definition: (schema: string) => string
  /** A function that the definition calls. The build waits until a migration or a restore has created it. */
  readonly needs: string
}

/**
 * Only query speed may depend on these indexes, never correctness, because they can be missing for minutes.
 */
export const logIndexes: readonly LogIndex[] = [
  {
    name: 'events_subjects',
    definition: (schema) => `using gin (${schema}.event_subjects(body)) with (gin_pending_list_limit = 256)`,
    needs: 'event_subjects(text)',
  },
]

/** A log of this length is indexed within a tenth of a second. */
const shortLogEvents = 1000

/**
 * Runs a released migration without its `create index … on events`, unless the log is short. Once the nodes
 * have built the index, the schema is the one that the migration would have made.
 */
export function deferringLogIndexes(released: Migration): Migration {
  return {
    ...released,
    async up(db) {
      const query = sql<{ isShort: boolean }>`
        select max(position) - min(position) < ${shortLogEvents} as "isShort" from events`
      const { rows } = await query.execute(db)
      await released.up(rows[0]?.isShort ? db : db.withPlugin(skipLogIndexes))
    },
  }
}

const skipLogIndexes: KyselyPlugin = {
  transformQuery({ node }) {
    const statement = RawNode.is(node) ? node.sqlFragments.join('').trim() : ''
    const isIndexCreation = logIndexes.some(({ name }) =>
      statement.startsWith(`create index ${name} on events `),
    )
    return isIndexCreation ? RawNode.createWithSql('select') : node
  },
  transformResult: async ({ result }) => result,
}
