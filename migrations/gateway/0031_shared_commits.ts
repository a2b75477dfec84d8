// Lets writes of one row share a transaction. Each is still a change of its own in the log, with its own
// `first` and actor, so nodes, history and undo cannot tell it from a write that was committed alone.
//
// The writes run one after the other under the log's lock. This reverses the usual order of locks, so no
// write waits for a row lock: its holder may be waiting for the log. A write that fails for any reason leaves
// nothing behind and has no events in the result. Its node repeats it alone, and gets the error then.
//
// `pg_restore --clean` of an older dump leaves the function behind, so it may exist.
import { type Kysely, sql } from 'kysely'

/**
 * A row of the result takes this much besides the body: its digest, its positions and the protocol's lengths.
 */
const bytesPerEvent = 110

/**
 * `writes` has one JSON object on each line, with an `actor`, perhaps a `user` with `roles`, and a
 * `statement` that gets the object as `$1`. The result has the events, with the number of their line. It
 * stays within `bytes_max`.
 */
export async function up(db: Kysely<unknown>): Promise<void> {
  const { rows } = await sql<{ name: string }>`select current_schema() as name`.execute(db)
  const schema = rows[0]?.name as string
  await sql`
    create or replace function commit_writes(writes text, bytes_max int)
    returns table (line int, "position" bigint, first bigint, digest text, body text)
    language plpgsql volatile
    set search_path = ${sql.id(schema)}, pg_temp set enable_seqscan = off set jit = off
    as $commit$
    declare
      lines constant text[] := string_to_array(writes, chr(10));
      lock_wait constant text := current_setting('lock_timeout');
      own constant text := pg_current_xact_id()::text;
      room bigint := bytes_max;
      firsts bigint[] := array_fill(null::bigint, array[cardinality(lines)]);
      start bigint;
      head bigint;
      given jsonb;
      changed bigint;
      made record;
      unused text;
    begin
      perform pg_advisory_xact_lock(hashtextextended(${sql.lit(`troop:${schema}`)}, 0));
      select max(e.position), max(e.position) + 1 into head, start from events e;
      unused := set_config('lock_timeout', '1', true);
      for i in 1 .. cardinality(lines) loop
        begin
          given := lines[i]::jsonb;
          -- append_event and require_version keep marks for a transaction, which now belong to one write.
          unused := set_config('troop.transaction', own || ':' || head + 1, true)
            || set_config('troop.actor', given ->> 'actor', true);
          if given ? 'id' then
            perform set_config('troop.emptied_' || replace(version, '.', '_'), '', true)
            from (select distinct version from required_versions) versions;
          end if;
          -- As at a commit, the triggers of the log fire after all cascades.
          set constraints all deferred;
          execute given ->> 'statement' using given;
          get diagnostics changed = row_count;
          if changed <> 1 then raise no_data_found; end if;
          set constraints all immediate;
          if given ? 'user' then perform require_user((given ->> 'user')::uuid, given -> 'roles'); end if;
          select max(e.position) as last, sum(octet_length(e.body) + ${sql.lit(bytesPerEvent)}) as bytes into made
          from events e where e.position > head;
          if (made.bytes <= room) is not true then raise program_limit_exceeded; end if;
          firsts[i] := head + 1;
          head := made.last;
          room := room - made.bytes;
        exception when others then
          null;
        end;
      end loop;
      unused := set_config('lock_timeout', lock_wait, true);
      if head >= start then perform pg_notify(${sql.lit(`troop_${schema}`)}, start::text); end if;
      return query select array_position(firsts, e.first), e.position, e.first, encode(e.digest, 'hex'), e.body
        from events e where e.position >= start order by e.position;
    end $commit$`.execute(db)
}
