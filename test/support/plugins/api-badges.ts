// A plugin with credentials for Kong 0.8 consumers, as printed in the manual of 0.1.0 and 0.2.0. It has to
// run unchanged.
import {
  andThen,
  commonFields,
  consumerField,
  defineEntity,
  definePlugin,
  identifyOwner,
  type Kysely,
  Refusal,
  sql,
} from 'troop'

/** `owner` creates the Admin API routes `/consumers/{consumer}/badges`. */
const badge = defineEntity({
  name: 'badges',
  fields: {
    ...commonFields,
    consumer_id: consumerField,
    code: { type: 'string', default: ({ random }) => random.hex(8), secret: true, help: 'unique' },
  },
  // Nodes cache rows by `code`, and update the cache when a row changes.
  lookups: [{ prefix: 'badges', by: ['code'] }],
  owner: { column: 'consumer_id', path: 'badges' },
})

export default definePlugin({
  name: 'badges',
  priority: 1000,
  // The consumer is unknown before this plugin has run.
  perConsumer: false,
  config: {
    hide: { type: 'boolean', default: true, help: 'remove the badge from the request' },
  },
  entities: [badge],
  migrations: {
    '0001_badges': {
      async up(db: Kysely<unknown>) {
        await sql`
          create table badges (
            id uuid primary key default gen_random_uuid(),
            created_at bigint not null default created_now(),
            consumer_id uuid not null
              constraint badges_consumer_id_fkey references consumers on delete cascade,
            code text not null constraint badges_code_key unique
          )`.execute(db)
        await sql`create index badges_consumer_id on badges (consumer_id)`.execute(db)
        await sql`select log_changes('badges'::regclass)`.execute(db)
      },
    },
  },
  phases: {
    access(request, config, { catalog }) {
      const [code, ...others] = request.headers.all('Badge')
      if (config.hide) request.headers.remove('Badge')
      // If the request has several badges, the upstream might read another one.
      if (code === undefined || code === '' || others.length > 0) throw rejection('show your badge')
      // The lookup returns null if the badge does not exist. If the node cannot decide without Postgres, it
      // throws: do not catch that, so that the client gets 503 instead of 401.
      return andThen(catalog.one(badge, badge.lookups[0], code), (found) => {
        if (!found) throw rejection('nobody has this badge')
        return identifyOwner(request, found, catalog, () => rejection('nobody has this badge'))
      })
    },
  },
})

function rejection(why: string): Refusal {
  return new Refusal(401, why, { 'WWW-Authenticate': 'Badge realm="troop"' })
}
