// Replaces the 28 triggers that keep nodes before 0.4.0 away from some plugins by four, which ask a function.
// Postgres copies the conditions of all triggers of a table for each statement, and each deleted consumer,
// route or service runs one on gateway_plugins. So long conditions slow down every deletion, even if no such
// plugin exists.
import { type Kysely, sql } from 'kysely'
import { rows as openidFields } from './0014_openid_fields.ts'
import { rows as preservedMethod } from './0015_preserved_method.ts'
import { rows as limitConn } from './0016_limit_conn.ts'
import { rows as compression } from './0017_compression.ts'
import { acls } from './0018_consumer_groups.ts'
import { rows as canary } from './0019_canary.ts'
import { rows as windowLimits } from './0020_window_limits.ts'
import { requireVersion } from './newer-rows.ts'

const version = '0.4.0'

/**
 * No row meets two of these conditions. Their views stay: `require_version` looks there whether a row is
 * left.
 */
const requirements = [openidFields, preservedMethod, limitConn, compression, acls, canary, windowLimits]

export async function up(db: Kysely<unknown>): Promise<void> {
  await createSubjectFunction(db)
  await createTriggerFunction(db)
  const [was, is] = ['old', 'new'].map((row) => `newer_feature(${row}.name, ${row}.config)`)
  const triggers = [
    ['insert', 'insert', `${is} <> ''`, 'require_feature'],
    ['enter', 'update', `${is} not in ('', ${was})`, 'require_feature'],
    ['leave', 'update', `${was} not in ('', ${is})`, 'require_version'],
    ['delete', 'delete', `${was} <> ''`, 'require_version'],
  ]
  for (const [suffix, operation, when, action] of triggers) {
    const drops = requirements.map(({ view }) => `drop trigger require_${view}_${suffix} on gateway_plugins;`)
    const trigger = `create constraint trigger require_feature_${suffix} after ${operation} on gateway_plugins
      deferrable initially deferred for each row when (${when}) execute function ${action}('${version}')`
    await sql.raw([...drops, trigger].join('\n')).execute(db)
  }
}

/** `newer_feature` returns the subject of the requirement that a plugin meets, or an empty text. */
async function createSubjectFunction(db: Kysely<unknown>): Promise<void> {
  // The name of a function qualifies its parameters, as the name of a row does its columns.
  const cases = requirements.map(({ condition, subject }) => {
    return sql`when ${sql.raw(condition('newer_feature'))} then ${sql.lit(subject)}`
  })
  await sql`
    create or replace function newer_feature(name text, config jsonb) returns text
    language plpgsql immutable
    as $feature$ begin return case ${sql.join(cases, sql` `)} else '' end; end $feature$`.execute(db)
}

/** `require_feature` adds a requirement as `require_version` does, but takes the subject from the row. */
async function createTriggerFunction(db: Kysely<unknown>): Promise<void> {
  const { rows } = await sql<{ name: string }>`select current_schema() as name`.execute(db)
  const schema = rows[0]?.name as string
  await sql`
    create or replace function require_feature() returns trigger
    language plpgsql volatile
    set search_path = ${sql.id(schema)}, pg_temp
    as $require$
    declare
      needed constant text := tg_argv[0];
      older text;
    begin
      perform pg_advisory_xact_lock(hashtextextended(${sql.lit(`troop:${schema}`)}, 0));
      insert into migrations_core
      values ('requires-' || needed, to_char(clock_timestamp() at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'))
      on conflict do nothing;
      if not found then return null; end if;
      select string_agg(name, ', ' order by name) into older from nodes
      where status <> 'left' and last_seen >= clock_timestamp() - make_interval(secs => ttl_on_failure)
        and version_parts(version) < version_parts(needed);
      if older is null then return null; end if;
      raise exception 'nodes with a version before % cannot serve %: %', needed, newer_feature(new.name, new.config), older
        using errcode = 'object_not_in_prerequisite_state', constraint = 'require_version',
        hint = 'update them, or remove those that are gone: troop cluster force-leave <name>';
    end $require$`.execute(db)
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await sql`drop function require_feature(), newer_feature(text, jsonb) cascade`.execute(db)
  for (const rows of requirements) {
    await sql`delete from required_versions where name = ${rows.view}`.execute(db)
    await sql`drop view ${sql.table(rows.view)}`.execute(db)
    await requireVersion(db, rows)
  }
}
