// Authenticates callers with an OpenID provider: programs with bearer tokens, and browsers with a sign-in and
// a session.
import { isEmptyList, type Json } from '../../../base/json.ts'
import { Fault } from '../../../model/fault.ts'
import { notForConsumers, record } from '../../../model/fields.ts'
import type { Alias } from '../../../model/schema.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { validateClaimHeaders } from '../../kit/auth/claim-headers.ts'
import { clientIdOf } from '../../kit/openid/issuer-settings.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { kongFields } from './kong-fields.ts'
import { type OpenidConfig, openidFields } from './openid-fields.ts'
import { openidTraits } from './openid-traits.ts'
import { openPhases } from './phases.ts'
import { requirements, settingsOf, uses } from './settings.ts'
import { clientClaims } from './token-kinds.ts'

/** These fields are lists in Kong, but users often write a single string, which is accepted too. */
const singleValues = ['client_id', 'client_secret', 'client_auth', 'redirect_uri'].map(
  (name): [string, Alias] => [name, { type: 'string', replace: (value) => ({ [name]: listOf(value) }) }],
)

/**
 * Kong can sign a browser in for one request. Troop redirects after the sign-in, so this alias adds `session`
 * to `authorization_code`.
 */
const withSession: Alias = {
  type: 'array',
  replace(value) {
    const lacksSession =
      Array.isArray(value) && value.includes('authorization_code') && !value.includes('session')
    return { auth_methods: lacksSession ? [...value, 'session'] : value }
  },
}

export const openidConnect = defineShippedPlugin({
  name: 'openid-connect',
  about: {
    group: 'Authenticate callers',
    purpose: 'Signs users in and verifies tokens with your identity provider.',
    usualFields: ['issuer', 'client_id', 'client_secret', 'auth_methods', 'scopes', 'audience_required'],
  },
  priority: 1050,
  traits: openidTraits,
  foresees: true,
  authenticates: 'token',
  schema: {
    fields: {
      ...forHttp,
      ...notForConsumers,
      config: record(openidFields, {
        shorthand_fields: { ...kongFields, ...Object.fromEntries(singleValues), auth_methods: withSession },
        check(config: Json) {
          const error = validateConfig(config as OpenidConfig)
          return error === undefined ? undefined : new Fault('plugin', error)
        },
        warn: (config: Json) => warningOf(config as OpenidConfig),
      }),
    },
  },
  open: (host) => openPhases(host, settingsOf),
})

/**
 * An empty list is stored as null, so an empty list on a node means that a vault reference could not be
 * resolved.
 */
function listOf(value: Json): Json {
  if (typeof value === 'string') return [value]
  return isEmptyList(value) ? null : value
}

function validateConfig(config: OpenidConfig): string | undefined {
  const { authorization_query_args_names: names, authorization_query_args_values: values } = config
  const error = validateClaimHeaders(config)
  if (error) return error
  if ((names?.length ?? 0) !== (values?.length ?? 0))
    return 'authorization_query_args_names and authorization_query_args_values must have the same length'
  if (uses(config, 'bearer') || uses(config, 'introspection') || uses(config, 'session')) return undefined
  return 'no caller would be able to authenticate: auth_methods requires bearer, or a client_id with session or introspection'
}

function warningOf(config: OpenidConfig): string | undefined {
  if (!uses(config, 'bearer') && !uses(config, 'introspection')) return undefined
  const audiences = requiredOf(config, 'aud')
  if (audiences.length === 0 && clientClaims.every((claim) => requiredOf(config, claim).length === 0))
    return 'tokens that the issuer issued for any other application are accepted: set audience_required for the aud claim, or remove bearer and introspection from auth_methods'
  const clientId = clientIdOf(config) ?? ''
  const isIntended = config.require_at_jwt || config.id_token_audiences?.includes(clientId)
  return uses(config, 'bearer') && audiences.includes(clientId) && !isIntended
    ? "this client's ID tokens are accepted as bearer tokens unless the issuer marks them: require an audience other than client_id, set require_at_jwt, or remove bearer from auth_methods"
    : undefined
}

/** Returns the entries that the configuration requires of a claim, by any of its lists. */
function requiredOf(config: OpenidConfig, claim: string): string[] {
  return requirements.flatMap((kind) =>
    config[`${kind}_claim`].join('.') === claim ? (config[`${kind}_required`] ?? []) : [],
  )
}
