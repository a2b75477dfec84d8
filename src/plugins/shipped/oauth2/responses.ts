// Responses to clients, with the messages from kong/plugins/oauth2/access.lua. The manual lists the
// differences.

import type { PluginAnswer } from '../../api/request.ts'

/** Error response (RFC 6749, 4.1.2.1 and 5.2). */
export interface OAuthError {
  readonly error: string
  readonly error_description: string
}

export const oauthError = (error: string, error_description: string): OAuthError => ({
  error,
  error_description,
})

export const oauthErrors = {
  notHttps: oauthError('access_denied', 'You must use HTTPS'),
  severalProtos: oauthError('access_denied', 'Only one X-Forwarded-Proto header allowed'),
  userId: oauthError('invalid_authenticated_userid', 'Missing authenticated_userid parameter'),
  responseType: oauthError('unsupported_response_type', 'Invalid response_type'),
  grantType: oauthError('unsupported_grant_type', 'Invalid grant_type'),
  noScope: oauthError('invalid_scope', 'You must specify a scope'),
  scope: (name: string) => oauthError('invalid_scope', `"${name}" is an invalid scope`),
  client: oauthError('invalid_client', 'Invalid client authentication'),
  redirectUri: oauthError(
    'invalid_request',
    'Invalid redirect_uri that does not match with any redirect_uri created with the application',
  ),
  code: oauthError('invalid_request', 'Invalid code'),
  publicSecret: oauthError('invalid_request', 'client_secret is disallowed for public clients'),
  publicClient: oauthError('unauthorized_client', 'client_credentials requires client_type confidential'),
  lostScope: oauthError('invalid_scope', 'Scope mismatch'),
  refreshToken: oauthError('invalid_request', 'Invalid refresh_token'),
  request: (description: string) => oauthError('invalid_request', description),
} as const

export function isOAuthError(result: object): result is OAuthError {
  return 'error' in result
}

/** Responses of endpoints must not be cached (RFC 6749, 5.1). */
export function endpointResponse(
  status: number,
  body: object,
  headers: Readonly<Record<string, string>> = {},
): PluginAnswer {
  return { status, body, headers: { 'Cache-Control': 'no-store', Pragma: 'no-cache', ...headers } }
}

/** For clients that authenticated by header. */
export const clientChallenge = { 'WWW-Authenticate': 'Basic realm="OAuth2.0"' } as const
