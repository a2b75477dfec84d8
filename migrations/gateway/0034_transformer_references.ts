// Keeps nodes before 0.8.0 away from vault references in the headers and query parameters of
// request-transformer. They would send the reference itself in place of the secret.
//
// A sealed configuration shows its references only as a list, so all of them count. The triggers only call
// functions: 0021_plugin_requirements.ts says why.
import { type Kysely, sql } from 'kysely'
import { copyGrants } from './grants.ts'
import { dropRequirement, type NewerRows, requireVersion } from './newer-rows.ts'

const rows: NewerRows = {
  version: '0.8.0',
  table: 'gateway_plugins',
  view: 'transformers_with_references',
  subject: 'a vault reference in request-transformer',
  condition: (row) => `has_transformer_reference(${row}.name, ${row}.config)`,
  entering: 'adds_transformer_reference(old.name, old.config, new.name, new.config)',
}

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`
    create or replace function transformer_references(name text, config jsonb) returns text[]
    language plpgsql immutable
    as $references$
    begin
      if name <> 'request-transformer' or strpos(config::text, '{vault://') = 0 then return '{}'; end if;
      if config ? '$sealed' then return array(select jsonb_array_elements_text(config -> '$references')); end if;
      return array(
        select matched[1]
        from unnest(array['replace', 'add', 'append']) as action,
          unnest(array['headers', 'querystring']) as part,
          jsonb_path_query(config -> action -> part, '$[*]') as pair,
          regexp_matches(substring(pair #>> '{}' from ':(.*)'), '[{]vault://[^[:space:]{}]+[}]', 'g') as matched);
    end $references$`.execute(db)
  await sql`
    create or replace function has_transformer_reference(name text, config jsonb) returns boolean
    language sql immutable
    return transformer_references(name, config) <> '{}'`.execute(db)
  // A row may keep the references that it has, but gets no further one. Older nodes seal a text without
  // listing the references inside it, so an equal sealed text means that none is new.
  await sql`
    create or replace function adds_transformer_reference(old_name text, old_config jsonb, name text, config jsonb)
    returns boolean language sql immutable
    return not transformer_references(name, config) <@ transformer_references(old_name, old_config)
      and (config ->> '$sealed' = old_config ->> '$sealed') is not true`.execute(db)
  await requireVersion(db, rows)
  await copyGrants(db, rows.table, [rows.view])
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await dropRequirement(db, rows)
  await sql`drop function adds_transformer_reference, has_transformer_reference, transformer_references`.execute(
    db,
  )
}
