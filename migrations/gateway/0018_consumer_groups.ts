// Consumer groups, their members, and their plugins.
import { type Kysely, sql } from 'kysely'
import { changeable, createTables, indexReference, reference, type Tables, unique } from './0001_entities.ts'
import { followTable } from './0003_bulk_changes.ts'

const members = 'consumer_group_consumers'

const tables: Tables = [
  [
    'consumer_groups',
    `${changeable},
      name text collate "C" not null,
      ${unique('consumer_groups', 'name')}`,
  ],
  [
    members,
    `id uuid primary key default gen_random_uuid(),
      created_at bigint not null default extract(epoch from clock_timestamp())::bigint,
      tags jsonb,
      consumer uuid not null,
      consumer_group uuid not null,
      constraint gateway_${members}_once unique (consumer, consumer_group) deferrable,
      ${reference(members, 'consumer', 'consumers', 'on delete cascade')},
      ${reference(members, 'consumer_group', 'consumer_groups', 'on delete cascade')}`,
  ],
]

export async function up(db: Kysely<unknown>): Promise<void> {
  await createTables(db, tables)
  for (const [name] of tables) await followTable(db, `gateway_${name}`)
  // A list of members is read in the order of ids.
  await sql`create index gateway_members_by_group on ${sql.table(`gateway_${members}`)} (consumer_group, id)`.execute(
    db,
  )
  await sql`
    alter table gateway_plugins add consumer_group uuid,
      add ${sql.raw(reference('plugins', 'consumer_group', 'consumer_groups', 'on delete cascade'))},
      add constraint gateway_plugins_callers check (consumer is null or consumer_group is null)`.execute(db)
  await setUniqueScope(db, 'name, route, service, consumer, consumer_group')
  await indexReference(db, 'plugins', 'consumer_group')
}

/**
 * The constraint keeps its name, by which older nodes know it. Clients hear of the oldest constraint that a
 * row violates, so the one of `instance_name` is made again after it.
 */
async function setUniqueScope(db: Kysely<unknown>, columns: string): Promise<void> {
  await sql`
    alter table gateway_plugins
      drop constraint gateway_plugins_once, drop constraint gateway_plugins_instance_name_key,
      add constraint gateway_plugins_once unique nulls not distinct (${sql.raw(columns)}) deferrable,
      add ${sql.raw(unique('plugins', 'instance_name'))}`.execute(db)
}
