// Builds the migration for rows that need all nodes upgraded. The first such row is refused while an older
// node is registered, and adds the record of 0002_required_versions.ts, which goes with the last such row.
// A deferred trigger does both under the log's advisory lock, so it sees exactly the nodes that would have to
// serve the row. Existing rows add no record, because the nodes that stored them must be able to restart.
//
// Each `Requirement` has an SQL function and a view, but a table has only three triggers for all of them:
// Postgres copies the trigger conditions for each statement, which slows down cascading deletions. Released
// migrations run this code, so it must keep creating the same objects.
import { hash } from 'node:crypto'
import { type Kysely, sql } from 'kysely'
import { copyGrants } from './grants.ts'
import { type MemberPatterns, matches, type Pattern, toPredicate } from './row-patterns.ts'

export interface Requirement {
  /** The first version that serves the rows. */
  readonly version: string
  /** Completes the error message "nodes with a version before … cannot serve". */
  readonly subject: string
  /** By entity name, the patterns for its columns. A row needs the version if it matches one of them. */
  readonly condition: Readonly<Record<string, readonly MemberPatterns[]>>
}

export function versionRequirement(requirement: Requirement) {
  const entities = Object.keys(requirement.condition)
  return {
    requirement,
    async up(db: Kysely<unknown>): Promise<void> {
      for (const entity of entities) await addRequirement(db, entity, requirement)
    },
  }
}

/**
 * Returns a function that lists the marks for a value. Postgres cannot read an object that the keyring has
 * encrypted, so the writer stores a mark beside it for each pattern that it matches.
 */
export function markerOf(requirements: readonly Requirement[]) {
  const patterns = requirements.flatMap(({ condition }) =>
    Object.entries(condition).flatMap(([entity, rows]) =>
      rows.flatMap(Object.entries).map(([column, pattern]) => ({ entity, column, pattern })),
    ),
  )
  const byColumn = Map.groupBy(patterns, ({ entity, column }) => `gateway_${entity}.${column}`)
  return (table: string, column: string, value: unknown): string[] =>
    (byColumn.get(`${table}.${column}`) ?? []).flatMap(({ pattern }) =>
      matches(pattern, [value]) ? markOf(pattern) : [],
    )
}

function markOf(pattern: Pattern): string {
  return `matches:${digest(toPredicate(pattern))}`
}

/** The name of both the function and the view. */
function nameOf(entity: string, { version, subject }: Requirement): string {
  return `${prefixOf(entity)}${digest(`${version} ${subject}`)}`
}

function prefixOf(entity: string): string {
  return `newer_${entity}__`
}

function listOf(entity: string) {
  return sql.id(`requirements_of_${entity}`)
}

function actionOf(entity: string) {
  return sql.id(`require_for_${entity}`)
}

function digest(text: string): string {
  return hash('sha256', text).slice(0, 12)
}

/** The function returns `<version> <subject>` for a row that meets the condition, and otherwise null. */
async function addRequirement(db: Kysely<unknown>, entity: string, requirement: Requirement): Promise<void> {
  const { version, subject, condition } = requirement
  const [table, name] = [`gateway_${entity}`, nameOf(entity, requirement)]
  const alternatives = (condition[entity] ?? []).map((row) =>
    sql.join([sql`true`, ...Object.entries(row).map(columnCondition)], sql` and `),
  )
  await sql`
    create or replace function ${sql.id(name)}(entity record) returns text
    language plpgsql stable
    as $newer$ begin
      return case when ${sql.join(alternatives, sql` or `)} then ${sql.lit(`${version} ${subject}`)} end;
    end $newer$;
    create view ${sql.id(name)} as select id from ${sql.id(table)} entity where ${sql.id(name)}(entity) is not null;
    insert into required_versions values (${sql.lit(name)}, ${sql.lit(version)})`.execute(db)
  await copyGrants(db, table, [name])
  if ((await updateList(db, entity)) === 1) await createTriggers(db, entity)
}

/** The marks are among the `$references` of an encrypted object (src/base/sealed-row.ts). */
function columnCondition([column, pattern]: [string, Pattern]) {
  const value = sql`coalesce(to_jsonb(entity.${sql.id(column)}), 'null')`
  return sql`case when ${value} -> '$sealed' is null then ${value} @@ ${sql.lit(toPredicate(pattern))}::jsonpath
    else ${value} -> '$references' ? ${sql.lit(markOf(pattern))} end`
}

/**
 * Replaces the function that lists the requirements that a row meets, which needs no lock on the table.
 * @returns  the number of requirements of the table
 */
async function updateList(db: Kysely<unknown>, entity: string): Promise<number> {
  const { rows } = await sql<{ schema: string; name: string }>`
    select current_schema() as schema, name from required_versions
    where starts_with(name, ${prefixOf(entity)}) order by name`.execute(db)
  const calls = rows.map(({ schema, name }) => sql`${sql.id(schema, name)}(entity)`)
  await sql`
    create or replace function ${listOf(entity)}(entity record) returns text[]
    language plpgsql stable
    as $list$ begin
      return nullif(array_remove(array[${sql.join(calls)}]::text[], null), '{}');
    end $list$`.execute(db)
  return rows.length
}

/** Their function adds or removes the record of each requirement that a row begins or ceases to meet. */
async function createTriggers(db: Kysely<unknown>, entity: string): Promise<void> {
  const { rows } = await sql<{ name: string }>`select current_schema() as name`.execute(db)
  const schema = rows[0]?.name as string
  const [list, action] = [listOf(entity), actionOf(entity)]
  await sql`
    create or replace function ${action}() returns trigger
    language plpgsql volatile
    set search_path = ${sql.id(schema)}, pg_temp
    as $require$
    declare
      met_before constant text[] := case when tg_op <> 'INSERT' then ${list}(old) end;
      met_now constant text[] := case when tg_op <> 'DELETE' then ${list}(new) end;
      own constant text := pg_current_xact_id()::text;
      requirement text;
      needed text;
      older text;
      other text;
      is_left boolean;
    begin
      perform pg_advisory_xact_lock(hashtextextended(${sql.lit(`troop:${schema}`)}, 0));
      for requirement in select unnest(met_now) except select unnest(met_before) loop
        needed := split_part(requirement, ' ', 1);
        insert into migrations_core
        values ('requires-' || needed, to_char(clock_timestamp() at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'))
        on conflict do nothing;
        continue when not found;
        select string_agg(name, ', ' order by name) into older from nodes
        where status <> 'left' and last_seen >= clock_timestamp() - make_interval(secs => ttl_on_failure)
          and version_parts(version) < version_parts(needed);
        continue when older is null;
        raise exception 'nodes with a version before % cannot serve %: %', needed, substr(requirement, length(needed) + 2), older
          using errcode = 'object_not_in_prerequisite_state', constraint = 'require_version',
          hint = 'update them, or remove those that are gone: troop cluster force-leave <name>';
      end loop;
      <<ended>>
      for requirement in select unnest(met_before) except select unnest(met_now) loop
        needed := split_part(requirement, ' ', 1);
        continue when current_setting('troop.emptied_' || replace(needed, '.', '_'), true) = own;
        perform set_config('troop.emptied_' || replace(needed, '.', '_'), own, true);
        for other in select name from required_versions where version = needed loop
          execute format('select exists (select from %I)', other) into is_left;
          continue ended when is_left;
        end loop;
        delete from migrations_core where name = 'requires-' || needed;
      end loop;
      return null;
    end $require$`.execute(db)
  const conditions = {
    insert: sql`${list}(new) is not null`,
    update: sql`${list}(new) is distinct from ${list}(old)`,
    delete: sql`${list}(old) is not null`,
  }
  for (const [operation, condition] of Object.entries(conditions))
    await sql`
      create constraint trigger ${sql.id(`require_newer_${operation}`)} after ${sql.raw(operation)} on ${sql.id(`gateway_${entity}`)}
      deferrable initially deferred for each row when (${condition}) execute function ${action}()`.execute(db)
}
