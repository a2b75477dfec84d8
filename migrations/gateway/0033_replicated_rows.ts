// Lets a server follow another one by logical replication. The log's triggers also fire for replicated rows,
// so they appended events at positions that the replicated log needs, which stopped the subscription.
//
// The exception must be in the triggers' conditions and not in their functions: since Postgres 16, the worker
// that applies the rows may not even queue a deferred trigger.
// https://www.postgresql.org/docs/current/logical-replication-architecture.html
import { type Kysely, type RawBuilder, sql } from 'kysely'

/** A replication worker has no query, so the statements of clients do not pay for the function. */
const needsEvent = '(current_query() is not null or not is_replicated_with_log())'

interface Trigger {
  readonly name: string
  /** Quoted. */
  readonly table: string
  readonly definition: string
  /** The words of `alter table` that restore its state. */
  readonly state: string
}

export async function up(db: Kysely<unknown>): Promise<void> {
  const { rows } = await sql<{ name: string }>`select current_schema() as name`.execute(db)
  const path = sql`set search_path = ${sql.id(rows[0]?.name as string)}, pg_temp`
  // `pg_restore --clean` of an older dump leaves the function behind. Every writer must be able to call it.
  await sql`
    create or replace function is_replicated_with_log() returns boolean
    language plpgsql stable ${path}
    as $replicated$
    begin
      return exists (select from pg_stat_subscription join pg_subscription_rel on srsubid = subid
        where pid = pg_backend_pid() and srrelid = 'events'::regclass);
    end $replicated$;
    grant execute on function is_replicated_with_log() to public`.execute(db)
  await replaceLogChanges(db, path)
  await replaceLogBulkChanges(db, path)
  for (const trigger of await listTriggers(db)) await addCondition(db, trigger)
}

/** Replaces the function of core/0001_log.ts, for tables that are created later. */
async function replaceLogChanges(db: Kysely<unknown>, path: RawBuilder<unknown>): Promise<void> {
  await sql`
    create or replace function log_changes(target regclass, version int default 1, columns text[] default null)
    returns void
    language plpgsql ${path}
    as $log$
    begin
      execute format('drop trigger if exists log_change on %s', target);
      execute format('drop trigger if exists refuse_truncate on %s', target);
      execute format('create constraint trigger log_change after insert or update %s or delete on %s
        deferrable initially deferred for each row when ${sql.raw(needsEvent)} execute function log_change(%L)',
        (select 'of ' || string_agg(quote_ident(name), ', ') from unnest(columns) name), target, version);
      execute format('create trigger refuse_truncate before truncate on %s
        for each statement execute function refuse_statement()', target);
      execute format('alter table %s enable always trigger log_change', target);
      execute format('alter table %s enable always trigger refuse_truncate', target);
    end $log$`.execute(db)
}

/** Replaces the function of 0003_bulk_changes.ts. Replication workers never set `troop.bulk`. */
async function replaceLogBulkChanges(db: Kysely<unknown>, path: RawBuilder<unknown>): Promise<void> {
  await sql`
    create or replace function log_bulk_changes(target regclass, version int default 1) returns void
    language plpgsql ${path}
    as $log$
    declare
      bulk constant text := 'current_setting(''troop.bulk'', true) = ''on''';
      name text;
      kind record;
    begin
      perform log_changes(target, version);
      execute format('drop trigger log_change on %s', target);
      execute format('create constraint trigger log_change after insert or update or delete on %s
        deferrable initially deferred for each row when ((%s) is not true and ${sql.raw(needsEvent)})
        execute function log_change(%L)', target, bulk, version);
      for kind in select * from (values ('insert', 'new table as after'), ('delete', 'old table as before'),
        ('update', 'old table as before new table as after')) kinds(operation, images) loop
        name := 'log_bulk_' || kind.operation;
        execute format('drop trigger if exists %I on %s', name, target);
        execute format('create trigger %I after %s on %s referencing %s
          for each statement when (%s) execute function prepare_events(%L)',
          name, kind.operation, target, kind.images, bulk, version);
        execute format('alter table %s enable always trigger %I', target, name);
      end loop;
      execute format('alter table %s enable always trigger log_change', target);
    end $log$`.execute(db)
}

/**
 * Includes the tables of custom plugins, installed or not. Writers lock the tables by name too, so this order
 * avoids deadlocks. A partition gets its trigger from its parent, and only a table's owner may replace one.
 */
async function listTriggers(db: Kysely<unknown>): Promise<Trigger[]> {
  const query = sql<Trigger>`
    select tgname as name, tgrelid::regclass::text as table, pg_get_triggerdef(t.oid) as definition,
      case tgenabled when 'A' then 'enable always' when 'R' then 'enable replica' when 'D' then 'disable'
        else 'enable' end as state
    from pg_trigger t join pg_class c on c.oid = tgrelid
    where tgfoid in ('log_change()'::regprocedure, 'log_change_life()'::regprocedure)
      and tgparentid = 0 and pg_has_role(relowner, 'usage')
    order by relname, tgname`
  return (await query.execute(db)).rows
}

/** Postgres cannot alter or replace a constraint trigger. */
async function addCondition(db: Kysely<unknown>, { name, table, definition, state }: Trigger): Promise<void> {
  const replacement = definition.replace(
    / FOR EACH ROW (?:WHEN (.*) )?EXECUTE FUNCTION /s,
    (_, former) => ` for each row when (${former ? `${former} and ` : ''}${needsEvent}) execute function `,
  )
  await sql`
    drop trigger ${sql.id(name)} on ${sql.raw(table)};
    ${sql.raw(replacement)};
    alter table ${sql.raw(table)} ${sql.raw(state)} trigger ${sql.id(name)}`.execute(db)
}
