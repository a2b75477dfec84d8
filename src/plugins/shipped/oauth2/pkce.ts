// Proof Key for Code Exchange (RFC 7636): only the client that requested a code can use it.
import { hash } from 'node:crypto'
import type { Row } from '../../../base/json.ts'
import type { EndpointRequest } from './endpoint-request.ts'
import type { OAuthParameters } from './parameters.ts'
import { type OAuthError, oauthError } from './responses.ts'

const invalidRequest = (description: string) => oauthError('invalid_request', description)
const pkceErrors = {
  method: invalidRequest('code_challenge_method is not supported, must be S256'),
  methodAlone: invalidRequest('code_challenge is required when code_method is present'),
  wrong: oauthError('invalid_grant', 'Invalid code'),
  missing: invalidRequest('code_verifier is required for PKCE authorization requests'),
  length: invalidRequest('code_verifier must be between 43 and 128 characters'),
}

/** Validates `code_challenge` at the authorization endpoint. */
export function validateChallenge(context: EndpointRequest, client: Row): OAuthError | undefined {
  const { response_type, code_challenge, code_challenge_method: method } = context.parameters.values
  if (response_type !== 'code') return undefined
  if (code_challenge !== undefined) return /^s256$/i.test(method ?? 'S256') ? undefined : pkceErrors.method
  if (!isPkceRequired(context, client)) return undefined
  return method
    ? pkceErrors.methodAlone
    : invalidRequest(`code_challenge is required for ${client.client_type} clients`)
}

/** Returns the columns of a code. Some clients write their challenge in ordinary base64. */
export function challengeOf({ values: { code_challenge } }: OAuthParameters): Row {
  const challenge = code_challenge?.replaceAll('+', '-').replaceAll('/', '_').replace(/=$/, '')
  return challenge === undefined ? {} : { challenge, challenge_method: 'S256' }
}

/** Validates the presence and length of `code_verifier` at the token endpoint. */
export function validateVerifier(context: EndpointRequest, client: Row): OAuthError | undefined {
  const { code_verifier: verifier } = context.parameters.values
  if (verifier === undefined) return isPkceRequired(context, client) ? pkceErrors.missing : undefined
  return verifier.length >= 43 && verifier.length <= 128 ? undefined : pkceErrors.length
}

/**
 * Checks the verifier against the code's challenge. A verifier is rejected for a code without a challenge,
 * since an attacker may have stripped the challenge (RFC 9700, 4.8).
 */
export function validateProof({ parameters }: EndpointRequest, { challenge }: Row): OAuthError | undefined {
  const { code_verifier: verifier } = parameters.values
  if (verifier === undefined) return challenge == null ? undefined : pkceErrors.missing
  return hash('sha256', verifier, 'base64url') === challenge ? undefined : pkceErrors.wrong
}

function isPkceRequired({ model, config: { pkce } }: EndpointRequest, { client_type }: Row): boolean {
  if (!model.hasPkce || pkce === 'none') return false
  return pkce === 'strict' || client_type === 'public'
}
