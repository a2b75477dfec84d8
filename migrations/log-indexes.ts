// The indexes of the log, apart from its primary key. A migration is a transaction, in which the build of an
// index stops all writes. So nodes build them after the migrations (src/datastore/postgres/log-indexes.ts).
import { type KyselyPlugin, RawNode, sql } from 'kysely'
import type { Migration } from 'kysely/migration'

export interface LogIndex {
  readonly name: string
  /** Returns the text after `on events`, given the quoted schema. Another definition needs another name. */
  readonly definition: (schema: string) => string
  /** A function that the definition calls. The build waits until a migration or a restore has created it. */
  readonly needs: string
}

/** Nothing but the speed of a query may depend on these, since they can be missing for minutes. */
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
    const text = RawNode.is(node) ? node.sqlFragments.join('').trim() : ''
    const isBuild = logIndexes.some(({ name }) => text.startsWith(`create index ${name} on events `))
    return isBuild ? RawNode.createWithSql('select') : node
  },
  transformResult: async ({ result }) => result,
}
