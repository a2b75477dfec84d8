// Issues OAuth codes and tokens (RFC 6749), and authenticates requests by access token (RFC 6750).

import type { Json, JsonObject, Row } from '../../base/json.ts'
import { splitList } from '../../base/list.ts'
import type { View } from '../../catalog/catalog.ts'
import { type FieldVerdict, lookupBy } from '../../model/tables/define.ts'
import { isMeantAsReference } from '../../model/tables/reference-text.ts'
import { andThen, type Refusal } from '../../plugins/api/plugin.ts'
import type { PluginRequest } from '../../plugins/api/request.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { identifyOwner, setIdentityHeader } from '../../plugins/kit/auth/identity.ts'
import { isUsableClient } from '../../plugins/shipped/oauth2/client.ts'
import { EndpointServer } from '../../plugins/shipped/oauth2/endpoint-server.ts'
import type { Endpoint } from '../../plugins/shipped/oauth2/endpoints.ts'
import type { OAuthModel } from '../../plugins/shipped/oauth2/model.ts'
import { type PresentedToken, takeToken } from '../../plugins/shipped/oauth2/presented-token.ts'
import { oauthError } from '../../plugins/shipped/oauth2/responses.ts'
import { unauthorized } from './challenge.ts'
import { oauth2AuthorizationCode } from './oauth2-code.ts'
import { oauth2Credential } from './oauth2-credential.ts'
import { migrations } from './oauth2-migrations.ts'
import { oauth2Token } from './oauth2-token.ts'
import { hideCredentialsField } from './shared-fields.ts'
import { splitAtWhitespace } from './word-list.ts'

export const oauth2 = defineShippedPlugin({
  name: 'oauth2',
  priority: 1000,
  traits: { plainFields: ['scopes'] },
  authenticates: 'token',
  perConsumer: false,
  config: {
    scopes: {
      type: 'array',
      check: splitAtWhitespace,
      help: 'available scopes; if not set, requested scopes are ignored',
    },
    mandatory_scope: {
      type: 'boolean',
      default: false,
      check: checkMandatory,
      help: 'reject token requests without a scope; requires `scopes`',
    },
    provision_key: {
      type: 'string',
      default: ({ random }) => random.hex(16),
      secret: true,
      help: 'secret that your login page uses to prove that it may act for users',
    },
    token_expiration: {
      type: 'number',
      default: 7200,
      check: (value) => (Number(value) < 0 ? { error: 'token_expiration cannot be negative' } : undefined),
      help: 'lifetime of access tokens in seconds; with 0, they never expire and have no refresh token',
    },
    enable_authorization_code: {
      type: 'boolean',
      default: true,
      help: 'enable the authorization code grant',
    },
    enable_implicit_grant: { type: 'boolean', default: false, help: 'enable the implicit grant' },
    enable_client_credentials: {
      type: 'boolean',
      default: false,
      help: 'enable the client credentials grant',
    },
    enable_password_grant: { type: 'boolean', default: false, help: 'enable the password grant' },
    hide_credentials: hideCredentialsField,
    accept_http_if_already_terminated: {
      type: 'boolean',
      default: false,
      help: 'accept token requests without TLS if `X-Forwarded-Proto` is `https`',
    },
    global_credentials: {
      type: 'boolean',
      help: 'issue tokens that are valid for all APIs with this plugin',
    },
  },
  entities: [oauth2Credential, oauth2AuthorizationCode, oauth2Token],
  migrations,
  open(host) {
    const server = new EndpointServer(host, model)
    return {
      access(request, config, { catalog, once, plugin }) {
        const endpoint = endpointOf(request)
        if (endpoint) return server.handle(endpoint, { request, plugin, config, catalog, once })
        const token = takeToken(request, config.hide_credentials === true)
        return andThen(token, (token) => identifyBearer(request, token, catalog, host.clock.now()))
      },
    }
  },
})

const byAccessToken = lookupBy(oauth2Token, 'access_token')
const byId = lookupBy(oauth2Credential, 'id')

const model: OAuthModel = {
  clients: oauth2Credential,
  codes: oauth2AuthorizationCode,
  tokens: oauth2Token,
  columns: { client: 'credential_id', place: 'api_id' },
  placeOf: ({ api }) => String(api.id),
  mayExchange({ request, config }, grant) {
    if ('code' in grant) return grant.api_id === (config.global_credentials === true ? null : request.api.id)
    return grant.api_id === null || grant.api_id === request.api.id
  },
  urisOf: ({ redirect_uri }) => redirect_uri as readonly string[],
  refreshSeconds: () => 14 * 86_400,
  usesFragment: false,
  hasPkce: false,
  grantError: 'invalid_request',
  bindsDefaultUri: true,
  wrongProvisionKey: oauthError('invalid_provision_key', 'Invalid Kong provision_key'),
  wrongRedirect: () =>
    oauthError(
      'invalid_request',
      'Invalid redirect_uri that does not match with the one created with the application',
    ),
}

/** Returns undefined for requests to the upstream. */
function endpointOf({ incoming, api }: PluginRequest): Endpoint | undefined {
  if (incoming.method !== 'POST') return undefined
  const [urlWithoutQuery = ''] = incoming.target.split('?', 1)
  const path = urlWithoutQuery.replace(/^https?:\/\/[^/]*/i, '')
  const [, name] = /^\/oauth2\/(authorize|token)\/?$/.exec(path.slice(prefixOf(api, path).length)) ?? []
  return name as Endpoint | undefined
}

/** An API with host and path serves the endpoints at the root of the host, too. */
function prefixOf({ request_path: apiPath }: Row, path: string): string {
  return typeof apiPath === 'string' && path.startsWith(apiPath) ? apiPath.replace(/\/$/, '') : ''
}

function identifyBearer(
  request: PluginRequest,
  presented: PresentedToken | undefined,
  catalog: View,
  nowMs: number,
): undefined | Promise<undefined> {
  if (presented === undefined) throw tokenMissing()
  if (presented === null || isMeantAsReference(presented)) throw tokenInvalid()
  return andThen(catalog.one(oauth2Token, byAccessToken, presented), (token) => {
    if (!token || !isValidFor(token, request.api, nowMs)) throw tokenInvalid()
    const found = catalog.one(oauth2Credential, byId, String(token.credential_id))
    return andThen(found, (client) => {
      if (!isUsableClient(client)) throw tokenInvalid()
      return andThen(identifyOwner(request, client, catalog, tokenInvalid), () => {
        setIdentityHeader(request.headers, 'X-Authenticated-Scope', token.scope)
        setIdentityHeader(request.headers, 'X-Authenticated-Userid', token.authenticated_userid)
        return undefined
      })
    })
  })
}

/** Checks expiry and API. */
function isValidFor({ api_id, created_at, expires_in }: Row, api: Row, nowMs: number): boolean {
  const seconds = Number(expires_in)
  const isExpired = seconds > 0 && nowMs - Number(created_at) > seconds * 1000
  return !isExpired && (api_id == null || api_id === api.id)
}

function checkMandatory(value: Json, { scopes }: JsonObject): FieldVerdict {
  // `scopes` is not coerced yet; forms send a string.
  const isGiven = splitList([scopes ?? []].flat().join()).length > 0
  if (value !== true || isGiven) return undefined
  return { error: 'To set a mandatory scope you also need to create available scopes' }
}

function tokenMissing(): Refusal {
  return unauthorized(oauthError('invalid_request', 'The access token is missing'), 'Bearer realm="service"')
}

function tokenInvalid(): Refusal {
  const invalid = oauthError('invalid_token', 'The access token is invalid or has expired')
  const { error, error_description } = invalid
  const challenge = `Bearer realm="service" error="${error}" error_description="${error_description}"`
  return unauthorized(invalid, challenge)
}
