// Lets people look back: the first event of a transaction can have a message, and an index finds the events
// about a row.
import { type Kysely, type RawBuilder, sql } from 'kysely'

/** A row belongs to the rows that these columns refer to. */
const owners = ['service', 'route', 'consumer', 'upstream', 'certificate', 'set']

/** The first of these that a row has is its name. No column of this list holds a secret. */
const names = ['instance_name', 'username', 'client_id', 'prefix', 'target', 'name']

/** Requests write these tables at a high rate, and their rows are no configuration. */
const unindexed = ['gateway_sessions', 'gateway_oauth2_tokens', 'oauth2_tokens']

export async function up(db: Kysely<unknown>): Promise<void> {
  const { rows } = await sql<{ name: string }>`select current_schema() as name`.execute(db)
  const schema = rows[0]?.name as string
  // A writer would take this lock and wait for the index, while the migration needs the lock for its own
  // event.
  await sql`select pg_advisory_xact_lock(hashtextextended(${`troop:${schema}`}, 0))`.execute(db)
  await replaceAppend(db, schema)
  await createIndex(db)
}

/**
 * Replaces the function of core/0001_log.ts. It adds the message, which older nodes ignore, and reads the
 * clock under the lock, so that times rise with the positions.
 */
async function replaceAppend(db: Kysely<unknown>, schema: string): Promise<void> {
  await sql`
    create or replace function append_event(entity text, operation text, old jsonb, new jsonb, version int)
    returns bigint
    language plpgsql volatile
    set search_path = ${sql.id(schema)}, pg_temp
    as $append$
    declare
      own constant text := pg_current_xact_id()::text;
      mark constant text[] := string_to_array(current_setting('troop.transaction', true), ':');
      start bigint := case when mark[1] = own then mark[2]::bigint end;
      head record;
      members jsonb;
      body text;
      stamp timestamptz;
    begin
      if current_setting('transaction_isolation') <> 'read committed' then
        raise exception 'a change of % needs isolation level READ COMMITTED, this transaction is %',
          entity, upper(current_setting('transaction_isolation'))
          using errcode = 'invalid_transaction_state',
          hint = 'begin the transaction with: begin isolation level read committed';
      end if;
      if start is null then
        perform pg_advisory_xact_lock(hashtextextended(${sql.lit(`troop:${schema}`)}, 0));
      end if;
      stamp := clock_timestamp();
      select e.position, e.digest into head from events e order by e.position desc limit 1;
      if not found then
        raise exception 'the log is empty: not even its genesis event is left'
          using errcode = 'object_not_in_prerequisite_state', hint = 'restore the table events from a backup';
      end if;
      members := jsonb_build_object('entity', entity, 'operation', operation, 'old', old, 'new', new,
        'actor', nullif(current_setting('troop.actor', true), ''), 'schema', version,
        'at', (extract(epoch from stamp) * 1000)::bigint);
      if start is null then
        start := head.position + 1;
        perform set_config('troop.transaction', own || ':' || start, true);
        perform pg_notify(${sql.lit(`troop_${schema}`)}, start::text);
        if current_setting('troop.message', true) <> '' then
          members := members || jsonb_build_object('message', current_setting('troop.message'));
        end if;
      end if;
      body := members::text;
      insert into events (position, first, digest, at, body)
      values (head.position + 1, start, event_digest(head.digest, head.position + 1, body), stamp, body);
      return head.position + 1;
    end $append$`.execute(db)
}

/**
 * The subjects of an event are the id, the name and the owners of its row, before and after the change. They
 * are hashed, since a long name would exceed the size of an index entry. A deletion has them with the seed 1,
 * too, so that it is found without the other events of its row. The high cost keeps Postgres from computing
 * them in a query.
 */
async function createIndex(db: Kysely<unknown>): Promise<void> {
  await sql`
    create function event_subjects(body text) returns bigint[]
    language plpgsql immutable parallel safe cost 1000
    as $subjects$
    declare
      event constant jsonb := body::jsonb;
      old constant jsonb := event -> 'old';
      new constant jsonb := event -> 'new';
    begin
      if event ->> 'entity' in (${sql.join(unindexed.map((name) => sql.lit(name)))}) then return null; end if;
      return array_remove(${hashesOf('old', 0)} || case event ->> 'operation'
        when 'delete' then ${hashesOf('old', 1)} else ${hashesOf('new', 0)} end, null);
    end $subjects$`.execute(db)
  // New entries wait in a list, which the writer that fills it sorts in under the log's lock. 256 kB take a
  // few ms.
  await sql`
    create index events_subjects on events using gin (event_subjects(body))
    with (gin_pending_list_limit = 256)`.execute(db)
}

function hashesOf(image: 'old' | 'new', seed: number): RawBuilder<unknown> {
  const member = (column: string) => `${image} ->> '${column}'`
  const subjects = [...['id', ...owners].map(member), `coalesce(${names.map(member).join(', ')})`]
  return sql.raw(`array[${subjects.map((text) => `hashtextextended(${text}, ${seed})`).join(', ')}]`)
}
