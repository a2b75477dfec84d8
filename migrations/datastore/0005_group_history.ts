// Makes the memberships and plugins of a consumer group part of its history. No earlier event has a
// `consumer_group`, so the index over this function (0003_history.ts) stays valid.
import { type Kysely, type RawBuilder, sql } from 'kysely'

const owners = ['service', 'route', 'consumer', 'upstream', 'certificate', 'set', 'consumer_group']
const names = ['instance_name', 'username', 'client_id', 'prefix', 'target', 'name']

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`
    create or replace function event_subjects(body text) returns bigint[]
    language plpgsql immutable parallel safe cost 1000
    as $subjects$
    declare
      event constant jsonb := body::jsonb;
      old constant jsonb := event -> 'old';
      new constant jsonb := event -> 'new';
    begin
      if event ->> 'entity' in ('gateway_sessions', 'gateway_oauth2_tokens', 'oauth2_tokens') then return null; end if;
      return array_remove(${hashesOf('old', 0)} || case event ->> 'operation'
        when 'delete' then ${hashesOf('old', 1)} else ${hashesOf('new', 0)} end, null);
    end $subjects$`.execute(db)
}

function hashesOf(image: 'old' | 'new', seed: number): RawBuilder<unknown> {
  const member = (column: string) => `${image} ->> '${column}'`
  const subjects = [...['id', ...owners].map(member), `coalesce(${names.map(member).join(', ')})`]
  return sql.raw(`array[${subjects.map((text) => `hashtextextended(${text}, ${seed})`).join(', ')}]`)
}
