// Issues OAuth codes and tokens to applications of consumers, and authenticates requests by access token.

import type { Clock } from '../../../base/clock.ts'
import type { Row } from '../../../base/json.ts'
import type { View } from '../../../catalog/catalog.ts'
import { equals } from '../../../model/edition-defaults.ts'
import { notForConsumers } from '../../../model/fields.ts'
import { tableOf } from '../../../model/stored.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import { isMeantAsReference } from '../../../model/tables/reference-text.ts'
import { andThen } from '../../api/plugin.ts'
import type { PluginAnswer, PluginRequest } from '../../api/request.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import {
  type AuthenticationConfig,
  Authenticator,
  challengeHeader,
  Denial,
} from '../../kit/auth/authenticator.ts'
import {
  claimHeadersOf,
  claimValuesOf,
  noteVerifiedClaims,
  restoreClaimHeaders,
  sessionClaims,
} from '../../kit/auth/claim-headers.ts'
import { loginLimit } from '../../kit/auth/login-limit.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { isUsableClient } from './client.ts'
import { EndpointServer } from './endpoint-server.ts'
import type { Endpoint } from './endpoints.ts'
import { acceptsGrant, type GrantReceiver } from './grant-binding.ts'
import type { OAuthModel } from './model.ts'
import { oauth2AuthorizationCodes } from './oauth2-authorization-codes.ts'
import { oauth2Credentials } from './oauth2-credentials.ts'
import { oauth2Config } from './oauth2-fields.ts'
import { oauth2Tokens } from './oauth2-tokens.ts'
import { type PresentedToken, takeHeaderToken, tokensInHead } from './presented-token.ts'
import { oauthError, oauthErrors } from './responses.ts'

const clients = tableOf(oauth2Credentials)
const codes = tableOf(oauth2AuthorizationCodes)
const tokens = tableOf(oauth2Tokens)
const byId = lookupBy(clients, 'id')
const byAccessToken = lookupBy(tokens, 'access_token')

export const oauth2 = defineShippedPlugin({
  name: 'oauth2',
  about: {
    group: 'Authenticate callers',
    purpose: 'Issues and verifies OAuth 2.0 tokens in the gateway itself.',
    usualFields: ['enable_client_credentials', 'enable_authorization_code', 'scopes', 'token_expiration'],
  },
  priority: 1400,
  traits: {
    role: 'identifies',
    credentialNames: ({ auth_header_name }) => [String(auth_header_name ?? 'authorization'), 'access_token'],
    plainFields: ['anonymous', 'realm', 'scopes', 'auth_header_name'],
    admitsBySecret: true,
    harmlessValues: { 'config.persistent_refresh_token': equals(false) },
  },
  authenticates: 'token',
  gatewayEntities: [oauth2Credentials, oauth2AuthorizationCodes, oauth2Tokens],
  schema: {
    fields: {
      ...forHttp,
      ...notForConsumers,
      config: oauth2Config,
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
      access(request, config, { catalog, once, plugin }) {
        const endpoint = endpointOf(request)
        if (!endpoint)
          return authenticate(authenticator, { request, plugin, config, catalog, clock: host.clock })
        return request.incoming.method === 'POST'
          ? server.handle(endpoint, { request, plugin, config, catalog, once })
          : methodNotAllowed(request, endpoint, config.realm)
      },
    }
  },
})

const model: OAuthModel = {
  clients,
  codes,
  tokens,
  columns: { client: 'credential', place: 'service' },
  placeOf: ({ service }) => service?.id ?? null,
  mayExchange: acceptsGrant,
  urisOf: ({ redirect_uris }) => (redirect_uris ?? []) as readonly string[],
  refreshSeconds: ({ refresh_token_ttl }) => Number(refresh_token_ttl),
  usesFragment: true,
  hasPkce: true,
  grantError: 'invalid_grant',
  bindsDefaultUri: false,
  wrongProvisionKey: oauthError('invalid_provision_key', 'Invalid provision_key'),
  wrongRedirect: (grantType) => (grantType === 'client_credentials' ? undefined : oauthErrors.redirectUri),
}

/** The endpoints are below any path of the route. */
function endpointOf({ incoming }: PluginRequest): Endpoint | undefined {
  // Fast path: most requests are not for an endpoint, so skip the regular expression.
  if (!incoming.target.includes('/oauth2/')) return undefined
  const [path = ''] = incoming.target.split('?', 1)
  return /\/oauth2\/(authorize|token)\/?$/.exec(path)?.[1] as Endpoint | undefined
}

const endpointNames = { authorize: 'authorization', token: 'token' }

function methodNotAllowed(
  { incoming: { method } }: PluginRequest,
  endpoint: Endpoint,
  realm: string | null,
): PluginAnswer {
  const description = `The HTTP method ${method} is invalid for the ${endpointNames[endpoint]} endpoint`
  return {
    status: 405,
    body: oauthError('invalid_method', description),
    headers: challengeHeader('Bearer', realm, challengeParameters('invalid_method', description)),
  }
}

/** A request that has to present an access token. */
interface Access extends GrantReceiver {
  readonly config: AuthenticationConfig & {
    readonly auth_header_name: string | null
    readonly hide_credentials: boolean
    readonly global_credentials: boolean
  }
  readonly catalog: View
  readonly clock: Clock
  /** Set once the request has presented a valid token. */
  token?: Row
}

/** A row, or the reason why the request has none. */
type Found = Row | Denial | Promise<Row | Denial>

function authenticate(authenticator: Authenticator, access: Access): undefined | Promise<undefined> {
  const { request, config, catalog } = access
  for (const name of grantClaims.upstream_headers_names) request.headers.remove(name)
  if (config.anonymous !== null && sessionClaims.get(request)) return continueSession(access)
  const identified = authenticator.authenticate(
    request,
    config,
    { catalog },
    () => findClient(access),
    () => hideUnusedTokens(access),
  )
  return andThen(identified, () => setGrantHeaders(access))
}

/** A valid token of the session's consumer takes precedence over the grant of the login. */
function continueSession(access: Access): undefined | Promise<undefined> {
  const { request, config } = access
  // A body is not buffered only to look for a token.
  const [presented] = tokensInHead(request, config.auth_header_name ?? 'authorization')[0] ?? []
  const token = andThen(hideUnusedTokens(access), () => findToken(presented, access))
  const client = andThen(token, (found) => (found instanceof Denial ? found : acceptToken(found, access)))
  return andThen(client, (found) => {
    if (!(found instanceof Denial) && found.consumer === request.consumer?.id) return setGrantHeaders(access)
    if (config.global_credentials) restoreClaimHeaders(request, grantClaims, claimSourceOf(null))
    return restoreClaimHeaders(request, grantClaims, claimSourceOf(request.service?.id))
  })
}

/** Only stored tokens are removed, since the header may have a JWT that the service needs. */
function hideUnusedTokens({ request, config, catalog }: Access): unknown {
  if (!config.hide_credentials) return undefined
  const presented = tokensInHead(request, config.auth_header_name ?? 'authorization')
  const unverified = presented.filter(([token]) => token !== request.verifiedJwt)
  return unverified.reduce<unknown>(
    (earlier, [token, hide]) =>
      andThen(earlier, () =>
        andThen(catalog.one(tokens, byAccessToken, token), (stored) => stored && hide()),
      ),
    undefined,
  )
}

function findClient(access: Access): Found {
  const { request, config } = access
  const presented = takeHeaderToken(
    request,
    config.auth_header_name ?? 'authorization',
    config.hide_credentials,
  )
  const token = andThen(presented, (text) => findToken(text, access))
  return andThen(token, (found) => (found instanceof Denial ? found : acceptToken(found, access)))
}

function findToken(presented: PresentedToken | undefined, access: Access): Found {
  const { config, catalog, clock } = access
  if (presented === undefined) return missingToken
  if (presented === null || isMeantAsReference(presented)) return invalidToken
  const nowMs = clock.now()
  return andThen(catalog.one(tokens, byAccessToken, presented), (token) => {
    if (!token || isTokenExpired(token, nowMs)) return invalidToken
    if (token.service === null && !config.global_credentials) return globalTokenDenied
    return acceptsGrant(access, token) ? token : invalidToken
  })
}

/** Records a valid token, and returns the client that it was issued to. */
function acceptToken(token: Row, access: Access): Found {
  access.token = token
  access.request.callerToken = String(token.access_token)
  const client = access.catalog.one(clients, byId, String(token.credential))
  return andThen(client, (found) => (isUsableClient(found) ? found : invalidToken))
}

const grantClaims = {
  upstream_headers_claims: ['scope', 'authenticated_userid'],
  upstream_headers_names: ['X-Authenticated-Scope', 'X-Authenticated-UserId'],
}

/** A grant is valid for one service, or for all with `global_credentials`. */
function claimSourceOf(service: unknown): string {
  return `oauth2 ${service ?? 'global'}`
}

/** Sends the token's scope and user to the service in headers. An anonymous request has neither. */
function setGrantHeaders({ request, token }: Access): undefined {
  if (!request.credential || !token) return
  const seconds = Number(token.expires_in)
  const endsAt = seconds > 0 ? Number(token.created_at) + seconds : undefined
  loginLimit.set(request, { endsAt, accessToken: String(token.access_token) })
  const values = claimValuesOf(grantClaims, token)
  noteVerifiedClaims(request, claimSourceOf(token.service), values)
  for (const [name, value] of claimHeadersOf(grantClaims, values)) request.headers.set(name, value)
}

function isTokenExpired({ created_at, expires_in, expires_at }: Row, nowMs: number): boolean {
  const seconds = Number(expires_in)
  const isExpired = seconds > 0 && nowMs >= (Number(created_at) + seconds) * 1000
  return isExpired || (expires_at != null && Number(expires_at) <= nowMs)
}

const missingToken = new Denial({ ...oauthError('invalid_request', 'The access token is missing') })
const invalidTokenMessage = 'The access token is invalid or has expired'
const invalidToken = denial(invalidTokenMessage)
const globalTokenDenied = denial(
  "The access token is global, but the current plugin is configured without 'global_credentials'",
)

function denial(description: string): Denial {
  return new Denial(
    { ...oauthError('invalid_token', description) },
    { parameter: challengeParameters('invalid_token', invalidTokenMessage) },
  )
}

/**
 * The parameters are separated by a comma, as in RFC 9110, 11.3. Kong leaves it out, and parsers then find no
 * `error`.
 */
function challengeParameters(error: string, description: string): string {
  return `error="${error}", error_description="${description}"`
}
