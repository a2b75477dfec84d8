// Keeps nodes before 0.3.0 away from templates and from `custom_fields_by_lua` that need the Lua runtime.
// Such nodes know only a subset of each. Every value of a subset passes the patterns below, so no row that
// they can serve is refused.
import { type Kysely, sql } from 'kysely'
import { dropRequirement, type NewerRows, requireVersion } from './newer-rows.ts'

const quoted = String.raw`"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'`
const number = String.raw`-?\d+(?:\.\d+)?`
const tables = 'headers|query_params|uri_captures'

const templateTokens = [
  quoted,
  number,
  String.raw`(?:${tables})\s*\.\s*[\w-]+`,
  String.raw`(?::|string\s*\.)\s*(?:tostring|lower|upper|len|sub|match|find|gsub)\y`,
  String.raw`(?:${tables}|and|or|not|nil|true|false|tostring)\y`,
  String.raw`\.\.|\.\s*\w+|[=~<>]=|\$?\(|[][),<>#]`,
].join('|')

const fieldValues = [
  quoted,
  number,
  'nil|true|false',
  String.raw`ngx\.var\.remote_addr`,
  String.raw`kong\.(?:client\.get_forwarded_ip|request\.get_method|request\.get_path|response\.get_status)\(\)`,
  String.raw`kong\.(?:request|response)\.get_header\(\s*(?:${quoted})\s*\)`,
].join('|')

const loggers = ['file-log', 'http-log', 'loggly', 'syslog', 'tcp-log', 'udp-log']

const rows: NewerRows = {
  version: '0.3.0',
  table: 'gateway_plugins',
  view: 'plugins_with_lua_fields',
  subject: 'a template or a custom field that needs Lua',
  condition: (row) => `case
    when ${row}.name = 'request-transformer' then has_lua_template(${row}.config::jsonb)
    when ${row}.name in ('${loggers.join("', '")}') then has_lua_field(${row}.config::jsonb)
    else false end`,
}

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`
    create function has_lua_template(config jsonb) returns boolean
    language plpgsql immutable
    as $template$
    declare
      rest text;
      token text;
      depth int;
    begin
      for rest in
        select value #>> '{}' from unnest(array['replace', 'add', 'append']) as action,
          jsonb_path_query(config -> action, 'strict $.** ? (@.type() == "string")') as value
      loop
        while strpos(rest, '$(') > 0 loop
          rest := substr(rest, strpos(rest, '$(') + 2);
          depth := 1;
          while depth > 0 loop
            token := substring(rest from ${sql.lit(String.raw`^\s*(?:${templateTokens})`)});
            if token is null then return true; end if;
            rest := substr(rest, length(token) + 1);
            depth := depth + case right(token, 1) when '(' then 1 when ')' then -1 else 0 end;
          end loop;
        end loop;
      end loop;
      return false;
    end $template$`.execute(db)
  await sql`
    create function has_lua_field(config jsonb) returns boolean
    language sql immutable
    return exists (
      select from jsonb_path_query(config, '$.custom_fields_by_lua.*') as value
      where value #>> '{}' !~ ${sql.lit(String.raw`^\s*return\y\s*(?:${fieldValues})?\s*;?\s*$`)})`.execute(
    db,
  )
  await requireVersion(db, rows)
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await dropRequirement(db, rows)
  await sql`drop function has_lua_template(jsonb), has_lua_field(jsonb)`.execute(db)
}
