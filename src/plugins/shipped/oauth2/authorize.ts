// The authorization endpoint (RFC 6749, 4.1.1 and 4.2.1). The provider's login page calls it once it has
// authenticated the user.
import type { Row } from '../../../base/json.ts'
import type { PluginAnswer } from '../../api/request.ts'
import { clientById } from './client.ts'
import type { EndpointRequest } from './endpoint-request.ts'
import { scopesOf, validateRequest, validateUser } from './endpoints.ts'
import { tokenReply } from './issue.ts'
import { challengeOf, validateChallenge } from './pkce.ts'
import { isRegistered, type Parameters, withFragment, withParameters } from './redirect.ts'
import { answer, faults, isFault, type OAuthError } from './responses.ts'

export async function authorize(ask: EndpointRequest): Promise<PluginAnswer> {
  const { state, client_id } = ask.parameters.values
  const refused = validateRequest(ask) ?? validateUser(ask)
  if (refused) return answer(400, { ...refused, state })
  const client = await clientById(client_id, ask)
  if (!client) return answer(400, { ...faults.client, state })
  const registered = ask.model.urisOf(client)
  const asked = ask.parameters.values.redirect_uri
  const isAllowed = asked === undefined || isRegistered(asked, registered)
  const uri = isAllowed ? (asked ?? registered[0]) : registered[0]
  // Clients that only use other grants have no URI.
  if (uri === undefined) return answer(400, { ...faults.redirectUri, state })
  const scopes = scopesOf(ask)
  // Reports the last error of several, as Kong 0.8 does (kong/plugins/oauth2/access.lua).
  const fault =
    (isAllowed ? undefined : faults.redirectUri) ??
    (isFault(scopes) ? scopes : undefined) ??
    validateResponseType(ask) ??
    validateChallenge(ask, client)
  const isImplicit = ask.parameters.values.response_type === 'token'
  const address = isImplicit && ask.model.usesFragment ? withFragment : withParameters
  const send = (status: number, parameters: Parameters) =>
    answer(status, { redirect_uri: address(uri, { ...parameters, state }) })
  if (fault || isFault(scopes)) return send(400, { ...(fault ?? faults.noScope) })
  return send(200, await grantedTo(ask, client, scopes.scope, uri))
}

function validateResponseType({ config, parameters }: EndpointRequest): OAuthError | undefined {
  const { response_type } = parameters.values
  const isCode = response_type === 'code' && config.enable_authorization_code === true
  const isToken = response_type === 'token' && config.enable_implicit_grant === true
  return isCode || isToken ? undefined : faults.responseType
}

async function grantedTo(
  ask: EndpointRequest,
  client: Row,
  scope: string | null,
  uri: string,
): Promise<Parameters> {
  const grant = { client, userId: ask.parameters.values.authenticated_userid ?? null, scope }
  if (ask.parameters.values.response_type === 'code') {
    const isBound = ask.model.bindsDefaultUri || ask.parameters.values.redirect_uri !== undefined
    const { code } = await ask.grants.makeCode(ask, grant, {
      redirect_uri: isBound ? uri : null,
      ...challengeOf(ask.parameters),
    })
    return { code: String(code) }
  }
  return tokenReply(await ask.grants.makeToken(ask, grant, false))
}
