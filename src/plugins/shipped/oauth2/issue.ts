// The token endpoint (RFC 6749, 3.2).
import type { Row } from '../../../base/json.ts'
import type { PluginAnswer } from '../../api/request.ts'
import { authenticateClient, presentedClient } from './client.ts'
import type { EndpointRequest } from './endpoint-request.ts'
import { hasProvisionKey, refreshedScopes, scopesOf, validateRequest, validateUser } from './endpoints.ts'
import { validateProof, validateVerifier } from './pkce.ts'
import { isRegistered, type Parameters } from './redirect.ts'
import { clientChallenge, endpointResponse, isOAuthError, type OAuthError, oauthErrors } from './responses.ts'

/** Tokens that never expire have no `expires_in`. */
export function tokenReply({ access_token, token_type, expires_in, refresh_token }: Row): Parameters {
  return {
    access_token: String(access_token),
    token_type: String(token_type),
    expires_in: Number(expires_in) > 0 ? Math.ceil(Number(expires_in)) : undefined,
    refresh_token: typeof refresh_token === 'string' ? refresh_token : undefined,
  }
}

export async function issueToken(context: EndpointRequest): Promise<PluginAnswer> {
  const { state } = context.parameters.values
  const requestError = validateRequest(context)
  if (requestError) return endpointResponse(400, { ...requestError, state })
  const presented = presentedClient(context)
  const client = await authenticateClient(presented, context)
  if (client && isOAuthError(client)) return endpointResponse(400, { ...client, state })
  if (!client) {
    const [status, headers] = presented.byHeader ? [401, clientChallenge] : [400, {}]
    return endpointResponse(status, { ...oauthErrors.client, state }, headers)
  }
  const grant = grantTypes.get(context.parameters.values.grant_type)
  // Reports the last error of several, as Kong 0.8 does (kong/plugins/oauth2/access.lua).
  const result =
    validateRedirect(context, client) ?? (await grant?.(context, client)) ?? oauthErrors.grantType
  return endpointResponse(isOAuthError(result) ? 400 : 200, {
    ...(isOAuthError(result) ? result : tokenReply(result)),
    state,
  })
}

function validateRedirect({ parameters, model }: EndpointRequest, client: Row): OAuthError | undefined {
  const { redirect_uri: uri, grant_type } = parameters.values
  if (uri === undefined || isRegistered(uri, model.urisOf(client))) return undefined
  return model.wrongRedirect(grant_type)
}

/** Returns a token or an error. */
type GrantType = (context: EndpointRequest, client: Row) => Promise<Row | OAuthError>

const byCode: GrantType = async (context, client) => {
  const { code, redirect_uri } = context.parameters.values
  if (code === undefined) return oauthErrors.code
  const error = validateVerifier(context, client)
  if (error) return error
  const presented = { code, ...(redirect_uri !== undefined && { redirect_uri }) }
  const token = await context.grants.tokenForCode(context, client, presented, (row) =>
    validateProof(context, row),
  )
  return token ?? { ...oauthErrors.code, error: context.model.grantError }
}

const byRefreshToken: GrantType = async (context, client) => {
  const { refresh_token } = context.parameters.values
  if (refresh_token === undefined) return oauthErrors.refreshToken
  const token = await context.grants.refresh(context, client, refresh_token, (row) =>
    context.model.hasPkce ? refreshedScopes(context, row) : undefined,
  )
  return token ?? { ...oauthErrors.refreshToken, error: context.model.grantError }
}

/** A client with the provision key may act for a user. */
const byClientCredentials: GrantType = async (context, client) => {
  if (context.config.enable_client_credentials !== true) return oauthErrors.grantType
  const { authenticated_userid: userId = null } = context.parameters.values
  // A public client has no secret, so anyone who knows its id could get a token (RFC 6749, 4.4).
  if (userId === null && client.client_type === 'public') return oauthErrors.publicClient
  if (userId !== null && !hasProvisionKey(context)) return context.model.wrongProvisionKey
  return createToken(context, client, userId, false)
}

/** The caller has verified the password and authenticates with the provision key. */
const byPassword: GrantType = async (context, client) => {
  if (context.config.enable_password_grant !== true) return oauthErrors.grantType
  const { authenticated_userid: userId = null } = context.parameters.values
  return validateUser(context) ?? createToken(context, client, userId, true)
}

async function createToken(
  context: EndpointRequest,
  client: Row,
  userId: string | null,
  renewable: boolean,
): Promise<Row | OAuthError> {
  const scopes = scopesOf(context)
  if (isOAuthError(scopes)) return scopes
  return context.grants.createToken(context, { client, userId, scope: scopes.scope }, renewable)
}

const grantTypes: ReadonlyMap<string | undefined, GrantType> = new Map([
  ['authorization_code', byCode],
  ['refresh_token', byRefreshToken],
  ['client_credentials', byClientCredentials],
  ['password', byPassword],
])
