// Upstreams with their targets, and what connections and plugins verify or read: authorities, keys and
// vaults.
import { type Kysely, sql } from 'kysely'
import { changeable, createTables, indexReference, reference, type Tables, unique } from './0001_entities.ts'
import { followTable } from './0003_bulk_changes.ts'

const tables: Tables = [
  [
    'ca_certificates',
    `${changeable},
      cert text not null,
      cert_digest text collate "C" not null,
      ${unique('ca_certificates', 'cert_digest')}`,
  ],
  [
    'vaults',
    `${changeable},
      prefix text collate "C" not null,
      name text not null,
      description text,
      config jsonb not null,
      ${unique('vaults', 'prefix')}`,
  ],
  [
    'key_sets',
    `${changeable},
      name text collate "C",
      ${unique('key_sets', 'name')}`,
  ],
  [
    'keys',
    `${changeable},
      set uuid,
      name text collate "C",
      kid text collate "C" not null,
      jwk text,
      pem jsonb,
      ${unique('keys', 'name')},
      constraint gateway_keys_once unique nulls not distinct (set, kid) deferrable initially immediate,
      ${reference('keys', 'set', 'key_sets', 'on delete cascade')}`,
  ],
  [
    'upstreams',
    `${changeable},
      name text collate "C" not null,
      algorithm text,
      hash_on text,
      hash_fallback text,
      hash_on_header text,
      hash_fallback_header text,
      hash_on_cookie text,
      hash_on_cookie_path text,
      hash_on_query_arg text,
      hash_fallback_query_arg text,
      hash_on_uri_capture text,
      hash_fallback_uri_capture text,
      slots int not null,
      healthchecks jsonb not null,
      host_header text,
      client_certificate uuid,
      use_srv_name boolean,
      ${unique('upstreams', 'name')},
      ${reference('upstreams', 'client_certificate', 'certificates')}`,
  ],
  [
    'targets',
    // With milliseconds, unlike other tables.
    `id uuid primary key default gen_random_uuid(),
      created_at numeric(13, 3) not null default extract(epoch from clock_timestamp()),
      updated_at numeric(13, 3) not null default extract(epoch from clock_timestamp()),
      tags jsonb,
      upstream uuid not null,
      target text collate "C" not null,
      weight int not null,
      constraint gateway_targets_once unique (upstream, target) deferrable initially immediate,
      ${reference('targets', 'upstream', 'upstreams', 'on delete cascade')}`,
  ],
]

export async function up(db: Kysely<unknown>): Promise<void> {
  await createTables(db, tables)
  await indexReference(db, 'upstreams', 'client_certificate')
  for (const [name] of tables) await followTable(db, `gateway_${name}`)

  // Lists have no foreign keys.
  const schema = (await sql<{ name: string }>`select current_schema() as name`.execute(db)).rows[0]?.name
  await sql`
    create function keep_ca_certificate() returns trigger
    language plpgsql volatile
    set search_path = ${sql.id(schema as string)}, pg_temp
    as $keep$
    begin
      if exists (select from gateway_services where ca_certificates ? old.id::text) then
        raise foreign_key_violation using
          message = 'services refer to the authority ' || old.id,
          table = 'gateway_services', constraint = 'gateway_services_ca_certificates_fkey';
      end if;
      return null;
    end $keep$`.execute(db)
  await sql`
    create trigger keep_ca_certificate after delete on gateway_ca_certificates
    for each row execute function keep_ca_certificate()`.execute(db)
}
