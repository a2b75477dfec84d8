// The two OAuth endpoints and the checks that they share.
import { forwardedScheme } from '../../../base/http/forwarded-proto.ts'
import type { Json, Row } from '../../../base/json.ts'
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
  const requested = available ? scopeNames(parameters.values.scope) : []
  const unknown = requested.find((name) => !available?.includes(name))
  if (unknown !== undefined) return oauthErrors.scope(unknown)
  if (requested.length === 0 && config.mandatory_scope === true) return oauthErrors.noScope
  return { scope: requested.length > 0 ? requested.join(' ') : null }
}

/**
 * Returns the scope columns of the token that replaces `token`. The access token gets the requested scopes,
 * and the refresh token keeps all that were granted (RFC 6749, 6).
 */
export function refreshedScopes({ config, parameters }: EndpointRequest, token: Row): Row | OAuthError {
  const available = config.scopes as readonly string[] | null | undefined
  const grantedScope = token.refresh_scope ?? token.scope ?? null
  const granted = scopeNames(grantedScope)
  const requested = available || granted.length > 0 ? scopeNames(parameters.values.scope) : []
  const excess = requested.find((name) => !granted.includes(name))
  if (excess !== undefined) return oauthErrors.scope(excess)
  const isNarrower = requested.length > 0 && requested.length < granted.length
  if (available && (isNarrower ? requested : granted).some((name) => !available.includes(name)))
    return oauthErrors.lostScope
  return isNarrower
    ? { scope: requested.join(' '), refresh_scope: grantedScope }
    : { scope: grantedScope, refresh_scope: null }
}

function scopeNames(scope: Json | undefined): string[] {
  return typeof scope === 'string' ? [...new Set(scope.split(/\s+/).filter((name) => name !== ''))] : []
}
