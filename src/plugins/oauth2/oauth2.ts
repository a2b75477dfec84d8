// Issues OAuth codes and tokens to applications of consumers, and authenticates requests by access token.

import type { Row } from '../../base/json.ts'
import type { Lookup, View } from '../../catalog/catalog.ts'
import { Fault } from '../../model/fault.ts'
import { flag, list, notForConsumers, number, record, required, text, when } from '../../model/fields.ts'
import { gatewayTables } from '../../model/stored.ts'
import { andThen, definePlugin, type PluginAnswer, type PluginRequest } from '../../plugin-api/plugin.ts'
import { Authenticator, authenticationFields, Denial } from '../../plugin-kit/auth/authenticator.ts'
import { setIdentityHeader } from '../../plugin-kit/auth/identity.ts'
import { fieldName, forHttp } from '../../plugin-kit/schema-fields.ts'
import { isMeantAsReference } from '../../tables/reference-text.ts'
import { isUsableClient } from './client.ts'
import { EndpointServer } from './endpoint-server.ts'
import type { Endpoint } from './endpoints.ts'
import type { OAuthModel } from './model.ts'
import { type PresentedToken, takeHeaderToken } from './presented-token.ts'
import { fault, faults } from './responses.ts'

const {
  oauth2_credentials: clients,
  oauth2_authorization_codes: codes,
  oauth2_tokens: tokens,
} = gatewayTables
const byId = clients.lookups[1] as Lookup
const byAccessToken = tokens.lookups[0] as Lookup

const grants = [
  'enable_authorization_code',
  'enable_implicit_grant',
  'enable_client_credentials',
  'enable_password_grant',
] as const

export const oauth2 = definePlugin({
  name: 'oauth2',
  priority: 1400,
  authenticates: 'token',
  schema: {
    fields: {
      ...forHttp,
      ...notForConsumers,
      config: record(
        {
          ...authenticationFields,
          scopes: list(text()),
          mandatory_scope: flag(false),
          provision_key: text({ ...required, auto: true, unique: true, encrypted: true }),
          token_expiration: { type: 'number', ...required, default: 7200 },
          enable_authorization_code: flag(false),
          enable_implicit_grant: flag(false),
          enable_client_credentials: flag(false),
          enable_password_grant: flag(false),
          accept_http_if_already_terminated: flag(false),
          global_credentials: flag(false),
          auth_header_name: text({ default: 'authorization', format: fieldName }),
          refresh_token_ttl: number(0, 100_000_000, { ...required, default: 1_209_600 }),
          reuse_refresh_token: flag(false),
          pkce: text({ required: false, default: 'lax', one_of: ['none', 'lax', 'strict'] }),
        },
        {
          entity_checks: [when('mandatory_scope', { eq: true }, 'scopes', required)],
          check: (config: Row) =>
            grants.some((grant) => config[grant] === true)
              ? undefined
              : new Fault('plugin', `at least one of these fields must be true: ${grants.join(', ')}`),
        },
      ),
    },
  },
  open(host) {
    const server = new EndpointServer(host, model)
    const authenticator = new Authenticator({
      ...host,
      scheme: 'Bearer',
      identifier: 'client_id',
      table: clients,
    })
    return {
      access(request, config, { catalog }) {
        const endpoint = endpointOf(request)
        if (endpoint) {
          return request.incoming.method === 'POST'
            ? server.answer(endpoint, { request, config, catalog })
            : refuseMethod(request, endpoint)
        }
        let token: Row | undefined
        const identified = authenticator.authenticate(request, config, catalog, () =>
          andThen(
            takeHeaderToken(request, config.auth_header_name ?? 'authorization', config.hide_credentials),
            (presented) =>
              andThen(
                findToken(presented, request, config.global_credentials, host.clock.now(), catalog),
                (found) => {
                  if (found instanceof Denial) return found
                  token = found
                  request.callerToken = String(found.access_token)
                  return andThen(catalog.one(clients, byId, String(found.credential)), (client) =>
                    isUsableClient(client) ? client : invalid,
                  )
                },
              ),
          ),
        )
        return andThen(identified, () => {
          const { scope, authenticated_userid } = (request.credential ? token : undefined) ?? {}
          setIdentityHeader(request.headers, 'X-Authenticated-Scope', scope)
          setIdentityHeader(request.headers, 'X-Authenticated-UserId', authenticated_userid)
          return undefined
        })
      },
    }
  },
})

const model: OAuthModel = {
  clients,
  codes,
  tokens,
  columns: { client: 'credential', place: 'service' },
  placeOf: ({ service }) => (service?.id as string | undefined) ?? null,
  urisOf: ({ redirect_uris }) => (redirect_uris ?? []) as readonly string[],
  refreshSeconds: ({ refresh_token_ttl }) => Number(refresh_token_ttl),
  usesFragment: true,
  hasPkce: true,
  grantError: 'invalid_grant',
  bindsDefaultUri: false,
  wrongProvisionKey: fault('invalid_provision_key', 'Invalid provision_key'),
  wrongRedirect: (grantType) => (grantType === 'client_credentials' ? undefined : faults.redirectUri),
}

/** The endpoints are below any path of the route. */
function endpointOf({ incoming }: PluginRequest): Endpoint | undefined {
  // Other requests are many.
  if (!incoming.target.includes('/oauth2/')) return undefined
  const [path = ''] = incoming.target.split('?', 1)
  return /\/oauth2\/(authorize|token)\/?$/.exec(path)?.[1] as Endpoint | undefined
}

const endpointNames = { authorize: 'authorization', token: 'token' }

function refuseMethod({ incoming: { method } }: PluginRequest, endpoint: Endpoint): PluginAnswer {
  const description = `The HTTP method ${method} is invalid for the ${endpointNames[endpoint]} endpoint`
  return {
    status: 405,
    body: fault('invalid_method', description),
    headers: { 'WWW-Authenticate': `Bearer ${challengeParameters('invalid_method', description)}` },
  }
}

function findToken(
  presented: PresentedToken | undefined,
  { service }: PluginRequest,
  isGlobal: boolean,
  nowMs: number,
  catalog: View,
): Row | Denial | Promise<Row | Denial> {
  if (presented === undefined) return missing
  if (presented === null || isMeantAsReference(presented)) return invalid
  return andThen(catalog.one(tokens, byAccessToken, presented), (token) => {
    if (!token || isOver(token, nowMs)) return invalid
    if (isGlobal || (token.service !== null && token.service === service?.id)) return token
    return token.service === null ? unwanted : invalid
  })
}

function isOver({ created_at, expires_in, expires_at }: Row, nowMs: number): boolean {
  const seconds = Number(expires_in)
  const isExpired = seconds > 0 && nowMs >= (Number(created_at) + seconds) * 1000
  return isExpired || (expires_at != null && Number(expires_at) <= nowMs)
}

const missing = new Denial({ ...fault('invalid_request', 'The access token is missing') })
const invalid = denial('The access token is invalid or has expired')
const unwanted = denial(
  "The access token is global, but the current plugin is configured without 'global_credentials'",
)

function denial(description: string): Denial {
  return new Denial(
    { ...fault('invalid_token', description) },
    challengeParameters('invalid_token', description),
  )
}

/** They have the comma of RFC 9110, 11.3. Kong leaves it out, and parsers then find no `error`. */
function challengeParameters(error: string, description: string): string {
  return `error="${error}", error_description="${description}"`
}
