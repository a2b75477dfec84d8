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
import { endpointResponse, isOAuthError, type OAuthError, oauthErrors } from './responses.ts'

export async function authorize(context: EndpointRequest): Promise<PluginAnswer> {
  const { state, client_id } = context.parameters.values
  const requestError = validateRequest(context) ?? validateUser(context)
  if (requestError) return endpointResponse(400, { ...requestError, state })
  const client = await clientById(client_id, context)
  if (!client) return endpointResponse(400, { ...oauthErrors.client, state })
  const registered = context.model.urisOf(client)
  const requestedUri = context.parameters.values.redirect_uri
  const isAllowed = requestedUri === undefined || isRegistered(requestedUri, registered)
  const uri = isAllowed ? (requestedUri ?? registered[0]) : registered[0]
  // Clients that only use other grants have no URI.
  if (uri === undefined) return endpointResponse(400, { ...oauthErrors.redirectUri, state })
  const scopes = scopesOf(context)
  // Reports the last error of several, as Kong 0.8 does (kong/plugins/oauth2/access.lua).
  const error =
    (isAllowed ? undefined : oauthErrors.redirectUri) ??
    (isOAuthError(scopes) ? scopes : undefined) ??
    validateResponseType(context) ??
    validateChallenge(context, client)
  const isImplicit = context.parameters.values.response_type === 'token'
  const address = isImplicit && context.model.usesFragment ? withFragment : withParameters
  const send = (status: number, parameters: Parameters) =>
    endpointResponse(status, { redirect_uri: address(uri, { ...parameters, state }) })
  if (error || isOAuthError(scopes)) return send(400, { ...(error ?? oauthErrors.noScope) })
  return send(200, await issueGrant(context, client, scopes.scope, uri))
}

function validateResponseType({ config, parameters }: EndpointRequest): OAuthError | undefined {
  const { response_type } = parameters.values
  const isCode = response_type === 'code' && config.enable_authorization_code === true
  const isToken = response_type === 'token' && config.enable_implicit_grant === true
  return isCode || isToken ? undefined : oauthErrors.responseType
}

async function issueGrant(
  context: EndpointRequest,
  client: Row,
  scope: string | null,
  uri: string,
): Promise<Parameters> {
  const grant = { client, userId: context.parameters.values.authenticated_userid ?? null, scope }
  if (context.parameters.values.response_type === 'code') {
    const isBound = context.model.bindsDefaultUri || context.parameters.values.redirect_uri !== undefined
    const { code } = await context.grants.createCode(context, grant, {
      redirect_uri: isBound ? uri : null,
      ...challengeOf(context.parameters),
    })
    return { code: String(code) }
  }
  return tokenReply(await context.grants.createToken(context, grant, false))
}
