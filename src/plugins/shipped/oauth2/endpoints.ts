// The two OAuth endpoints and the checks that they share.
import { forwardedScheme } from '../../../base/http/forwarded-proto.ts'
import type { Json } from '../../../base/json.ts'
import type { PluginRequest } from '../../api/request.ts'
import { isSameSecret } from './client.ts'
import type { EndpointRequest } from './endpoint-request.ts'
import type { OAuthConfig } from './oauth2-fields.ts'
import { type OAuthError, oauthErrors } from './responses.ts'

export type Endpoint = 'authorize' | 'token'

/** The checks that both endpoints run first: HTTPS and well-formed parameters. */
export function validateRequest({ request, config, parameters }: EndpointRequest): OAuthError | undefined {
  return (
    validateTransport(request, config) ??
    (parameters.error === undefined ? undefined : oauthErrors.request(parameters.error))
  )
}

function validateTransport(request: PluginRequest, config: OAuthConfig): OAuthError | undefined {
  if (request.incoming.encrypted) return undefined
  if (config.accept_http_if_already_terminated !== true) return oauthErrors.notHttps
  if (request.headers.all('x-forwarded-proto').length > 1) return oauthErrors.severalProtos
  return forwardedScheme(request.headers) === 'https' ? undefined : oauthErrors.notHttps
}

/** The login page authenticates with the provision key. */
export function validateUser(context: EndpointRequest): OAuthError | undefined {
  if (!hasProvisionKey(context)) return context.model.wrongProvisionKey
  return context.parameters.values.authenticated_userid?.trim() ? undefined : oauthErrors.userId
}

export function hasProvisionKey({ config, parameters }: EndpointRequest): boolean {
  return isSameSecret(parameters.values.provision_key, config.provision_key)
}

/**
 * Returns the distinct requested scopes, or the error. Without configured scopes, requested ones are ignored.
 */
export function scopesOf({
  config,
  parameters,
}: EndpointRequest): { readonly scope: string | null } | OAuthError {
  const available = config.scopes as readonly string[] | null | undefined
  const requested = available
    ? [...new Set(parameters.values.scope?.split(/\s+/).filter((name) => name !== ''))]
    : []
  const unknown = requested.find((name) => !available?.includes(name))
  if (unknown !== undefined) return oauthErrors.scope(unknown)
  if (requested.length === 0 && config.mandatory_scope === true) return oauthErrors.noScope
  return { scope: requested.length > 0 ? requested.join(' ') : null }
}

/** False if one of a token's scopes has been removed from the configuration since the token was issued. */
export function areScopesAvailable({ config }: EndpointRequest, scope: Json | undefined): boolean {
  const available = config.scopes as readonly string[] | null | undefined
  if (!available || typeof scope !== 'string') return true
  return scope.split(/\s+/).every((name) => name === '' || available.includes(name))
}
