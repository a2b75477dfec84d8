// The configuration of oauth2.
import type { Unchecked } from '../../../model/entity-rows.ts'
import { Fault } from '../../../model/fault.ts'
import { described, flag, list, number, record, required, text, when } from '../../../model/fields.ts'
import { authenticationFields } from '../../kit/auth/authenticator.ts'
import { fieldName } from '../../kit/schema-fields.ts'

const fields = {
  ...authenticationFields,
  scopes: described(
    list(text()),
    'The scopes that applications can request. If not set, requested scopes are ignored.',
  ),
  mandatory_scope: described(
    flag(false),
    'Rejects applications that do not request a scope. Requires `scopes`.',
  ),
  provision_key: described(
    text({ ...required, auto: true, unique: true, encrypted: true }),
    'The secret that your login page uses to prove that it may act for users. If not set, a random value is generated.',
  ),
  token_expiration: described(
    { type: 'number', ...required, default: 7200 },
    'The lifetime of an access token, in seconds. If 0, tokens never expire.',
  ),
  enable_authorization_code: described(
    flag(false),
    'Enables the grant in which an application exchanges a code for a token. At least one of the four grants must be enabled.',
  ),
  enable_implicit_grant: described(
    flag(false),
    'Enables the grant in which the token is returned directly in the redirect URI.',
  ),
  enable_client_credentials: described(
    flag(false),
    'Enables the grant in which an application obtains a token for itself.',
  ),
  enable_password_grant: described(
    flag(false),
    "Enables the grant in which your backend obtains a token for a user after checking the user's password.",
  ),
  accept_http_if_already_terminated: described(
    flag(false),
    'Allows the endpoints to accept plain HTTP from a trusted load balancer that sends `X-Forwarded-Proto: https`.',
  ),
  global_credentials: described(
    flag(false),
    'Issues and accepts tokens that are not tied to a service. Tokens that belong to another service are not accepted.',
  ),
  auth_header_name: described(
    text({ default: 'authorization', format: fieldName }),
    'The header that holds the access token.',
  ),
  refresh_token_ttl: described(
    number(0, 100_000_000, { ...required, default: 1_209_600 }),
    'The lifetime of a refresh token, in seconds. If 0, refresh tokens never expire.',
  ),
  reuse_refresh_token: described(
    flag(false),
    'Keeps a refresh token valid after it has been used. Otherwise it is replaced with a new one.',
  ),
  pkce: described(
    text({ required: false, default: 'lax', one_of: ['none', 'lax', 'strict'] }),
    'Which applications must send a `code_challenge`: public applications with `lax`, all with `strict`, and none with `none`.',
  ),
}

/**
 * The endpoints also serve the plugin for legacy Kong 0.8 APIs, whose configuration has only some of these
 * fields.
 */
export type OAuthConfig = Unchecked<typeof fields>

const grants = [
  'enable_authorization_code',
  'enable_implicit_grant',
  'enable_client_credentials',
  'enable_password_grant',
] as const

export const oauth2Config = record(fields, {
  entity_checks: [when('mandatory_scope', { eq: true }, 'scopes', required)],
  check: (config: OAuthConfig) =>
    grants.some((grant) => config[grant] === true)
      ? undefined
      : new Fault('plugin', `at least one of these fields must be true: ${grants.join(', ')}`),
})
