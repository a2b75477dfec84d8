// A plugin for routes and APIs whose author has declared no field as a secret.
import {
  commonFields,
  consumerField,
  createCredentialTable,
  credentialFields,
  defineEntity,
  definePlugin,
  sql,
} from 'troop'

const texts = { code: { type: 'string', unique: true }, floor: { type: 'string', secret: false } } as const

const locker = defineEntity({
  name: 'lockers',
  fields: { ...credentialFields, ...texts },
  alias: 'code',
  lookups: [],
})

const apiLocker = defineEntity({
  name: 'api_lockers',
  fields: { ...commonFields, consumer_id: consumerField, ...texts },
  owner: { column: 'consumer_id', path: 'lockers' },
  lookups: [],
})

export default definePlugin({
  name: 'lockers',
  config: {
    token: { type: 'string' },
    hook: { type: 'url' },
    owners: { type: 'table' },
    header: { type: 'string', secret: false },
  },
  entities: [locker, apiLocker],
  migrations: {
    '0001_lockers': createCredentialTable('lockers', {
      columns: { code: 'text', floor: 'text' },
      unique: ['code'],
    }),
    '0002_api_lockers': {
      async up(db) {
        await sql`create table api_lockers (
          id uuid primary key default gen_random_uuid(),
          created_at bigint not null default created_now(),
          consumer_id uuid not null references consumers on delete cascade,
          code text constraint api_lockers_code_key unique,
          floor text)`.execute(db)
        await sql`select log_changes('api_lockers'::regclass)`.execute(db)
      },
    },
  },
  phases: {},
})
