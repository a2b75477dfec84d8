// Responses to clients, with the texts of kong/plugins/oauth2/access.lua. The manual lists the differences.

import type { PluginAnswer } from '../../api/request.ts'

/** Error response (RFC 6749, 4.1.2.1 and 5.2). */
export interface OAuthError {
  readonly error: string
  readonly error_description: string
}

export const fault = (error: string, error_description: string): OAuthError => ({ error, error_description })

export const faults = {
  notHttps: fault('access_denied', 'You must use HTTPS'),
  severalProtos: fault('access_denied', 'Only one X-Forwarded-Proto header allowed'),
  userId: fault('invalid_authenticated_userid', 'Missing authenticated_userid parameter'),
  responseType: fault('unsupported_response_type', 'Invalid response_type'),
  grantType: fault('unsupported_grant_type', 'Invalid grant_type'),
  noScope: fault('invalid_scope', 'You must specify a scope'),
  scope: (name: string) => fault('invalid_scope', `"${name}" is an invalid scope`),
  client: fault('invalid_client', 'Invalid client authentication'),
  redirectUri: fault(
    'invalid_request',
    'Invalid redirect_uri that does not match with any redirect_uri created with the application',
  ),
  code: fault('invalid_request', 'Invalid code'),
  publicSecret: fault('invalid_request', 'client_secret is disallowed for public clients'),
  lostScope: fault('invalid_scope', 'Scope mismatch'),
  refreshToken: fault('invalid_request', 'Invalid refresh_token'),
  request: (description: string) => fault('invalid_request', description),
} as const

export function isFault(result: object): result is OAuthError {
  return 'error' in result
}

/** Responses of endpoints must not be cached (RFC 6749, 5.1). */
export function answer(
  status: number,
  body: object,
  headers: Readonly<Record<string, string>> = {},
): PluginAnswer {
  return { status, body, headers: { 'Cache-Control': 'no-store', Pragma: 'no-cache', ...headers } }
}

/** For clients that authenticated by header. */
export const clientChallenge = { 'WWW-Authenticate': 'Basic realm="OAuth2.0"' } as const
