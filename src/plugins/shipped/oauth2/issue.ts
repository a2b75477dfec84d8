// The token endpoint (RFC 6749, 3.2).
import type { Row } from '../../../base/json.ts'
import type { PluginAnswer } from '../../api/request.ts'
import { authenticateClient, presentedClient } from './client.ts'
import type { EndpointRequest } from './endpoint-request.ts'
import { areOffered, hasProvisionKey, scopesOf, validateRequest, validateUser } from './endpoints.ts'
import { validateProof, validateVerifier } from './pkce.ts'
import { isRegistered, type Parameters } from './redirect.ts'
import { answer, clientChallenge, faults, isFault, type OAuthError } from './responses.ts'

/** Tokens that never expire have no `expires_in`. */
export function tokenReply({ access_token, token_type, expires_in, refresh_token }: Row): Parameters {
  return {
    access_token: String(access_token),
    token_type: String(token_type),
    expires_in: Number(expires_in) > 0 ? Math.ceil(Number(expires_in)) : undefined,
    refresh_token: typeof refresh_token === 'string' ? refresh_token : undefined,
  }
}

export async function issueToken(ask: EndpointRequest): Promise<PluginAnswer> {
  const { state } = ask.parameters.values
  const refused = validateRequest(ask)
  if (refused) return answer(400, { ...refused, state })
  const presented = presentedClient(ask)
  const client = await authenticateClient(presented, ask)
  if (client && isFault(client)) return answer(400, { ...client, state })
  if (!client) {
    const [status, headers] = presented.byHeader ? [401, clientChallenge] : [400, {}]
    return answer(status, { ...faults.client, state }, headers)
  }
  const grant = grantTypes.get(ask.parameters.values.grant_type)
  // Reports the last error of several, as Kong 0.8 does (kong/plugins/oauth2/access.lua).
  const result = validateRedirect(ask, client) ?? (await grant?.(ask, client)) ?? faults.grantType
  return answer(isFault(result) ? 400 : 200, { ...(isFault(result) ? result : tokenReply(result)), state })
}

function validateRedirect({ parameters, model }: EndpointRequest, client: Row): OAuthError | undefined {
  const { redirect_uri: uri, grant_type } = parameters.values
  if (uri === undefined || isRegistered(uri, model.urisOf(client))) return undefined
  return model.wrongRedirect(grant_type)
}

/** Returns a token or an error. */
type GrantType = (ask: EndpointRequest, client: Row) => Promise<Row | OAuthError>

const byCode: GrantType = async (ask, client) => {
  const { code, redirect_uri } = ask.parameters.values
  if (code === undefined) return faults.code
  const fault = validateVerifier(ask, client)
  if (fault) return fault
  const given = { code, ...(redirect_uri !== undefined && { redirect_uri }) }
  const token = await ask.grants.tokenForCode(ask, client, given, (row) => validateProof(ask, row))
  return token ?? { ...faults.code, error: ask.model.grantError }
}

const byRefreshToken: GrantType = async (ask, client) => {
  const { refresh_token } = ask.parameters.values
  if (refresh_token === undefined) return faults.refreshToken
  const token = await ask.grants.renewed(ask, client, refresh_token, ({ scope }) =>
    !ask.model.hasPkce || areOffered(ask, scope) ? undefined : faults.lostScope,
  )
  return token ?? { ...faults.refreshToken, error: ask.model.grantError }
}

/** A client with the provision key may act for a user. */
const byClientAlone: GrantType = async (ask, client) => {
  if (ask.config.enable_client_credentials !== true) return faults.grantType
  const { authenticated_userid: userId = null } = ask.parameters.values
  if (userId !== null && !hasProvisionKey(ask)) return ask.model.wrongProvisionKey
  return makeToken(ask, client, userId, false)
}

/** The caller has verified the password and proves itself by the provision key. */
const byUser: GrantType = async (ask, client) => {
  if (ask.config.enable_password_grant !== true) return faults.grantType
  const { authenticated_userid: userId = null } = ask.parameters.values
  return validateUser(ask) ?? makeToken(ask, client, userId, true)
}

async function makeToken(
  ask: EndpointRequest,
  client: Row,
  userId: string | null,
  renewable: boolean,
): Promise<Row | OAuthError> {
  const scopes = scopesOf(ask)
  if (isFault(scopes)) return scopes
  return ask.grants.makeToken(ask, { client, userId, scope: scopes.scope }, renewable)
}

const grantTypes: ReadonlyMap<string | undefined, GrantType> = new Map([
  ['authorization_code', byCode],
  ['refresh_token', byRefreshToken],
  ['client_credentials', byClientAlone],
  ['password', byUser],
])
