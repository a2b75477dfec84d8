// Keeps nodes before 0.4.0 away from configurations of openid-connect that use a field which these nodes
// would ignore.
import type { Kysely } from 'kysely'
import { dropRequirement, type NewerRows, requireVersion } from './newer-rows.ts'

const fields = [
  'require_at_jwt',
  'id_token_audiences',
  'authorization_endpoint',
  'token_endpoint',
  'userinfo_endpoint',
  'revocation_endpoint',
  'end_session_endpoint',
  'jwks_endpoint',
  'extra_jwks_uris',
  'hide_credentials',
  'session_cookie_domain',
  'unauthorized_redirect_uri',
  'upstream_user_info_header',
]

export const rows: NewerRows = {
  version: '0.4.0',
  table: 'gateway_plugins',
  view: 'plugins_with_openid_fields',
  subject: 'a newer field of openid-connect',
  condition: (row) => {
    const areSet = fields.map((name) => `${row}.config::jsonb -> '${name}' not in ('null', 'false', '[]')`)
    return `case when ${row}.name = 'openid-connect' then ${areSet.join(' or ')} else false end`
  },
}

export async function up(db: Kysely<unknown>): Promise<void> {
  await requireVersion(db, rows)
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await dropRequirement(db, rows)
}
