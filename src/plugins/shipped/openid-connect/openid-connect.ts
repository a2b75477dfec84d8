// Authenticates callers with an OpenID provider: programs with bearer tokens, and browsers with a sign-in and
// a session.
import { isEmptyList, type Json } from '../../../base/json.ts'
import { Fault } from '../../../model/fault.ts'
import { notForConsumers, record } from '../../../model/fields.ts'
import type { Alias } from '../../../model/schema.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { validateClaimHeaders } from '../../kit/auth/claim-headers.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { kongFields } from './kong-fields.ts'
import { type OpenidConfig, openidFields } from './openid-fields.ts'
import { openidTraits } from './openid-traits.ts'
import { openPhases } from './phases.ts'
import { acceptsTokens, settingsOf, uses } from './settings.ts'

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
  if (acceptsTokens(config) || uses(config, 'session')) return undefined
  return 'no caller would be able to authenticate: auth_methods requires bearer, or a client_id with session or introspection'
}
