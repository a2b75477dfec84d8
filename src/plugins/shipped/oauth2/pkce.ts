// Proof Key for Code Exchange (RFC 7636): only who has asked for a code can use it.
import { hash } from 'node:crypto'
import type { Row } from '../../../base/json.ts'
import type { Where } from '../../api/host.ts'
import type { EndpointRequest } from './endpoint-request.ts'
import type { OAuthParameters } from './parameters.ts'
import { fault, type OAuthError } from './responses.ts'

const refusal = (description: string) => fault('invalid_request', description)
const faults = {
  method: refusal('code_challenge_method is not supported, must be S256'),
  missing: refusal('code_verifier is required for PKCE authorization requests'),
  length: refusal('code_verifier must be between 43 and 128 characters'),
}

/** At the authorization endpoint. */
export function validateChallenge(ask: EndpointRequest, client: Row): OAuthError | undefined {
  const { response_type, code_challenge, code_challenge_method: method = 'S256' } = ask.parameters.values
  if (response_type !== 'code') return undefined
  if (code_challenge !== undefined) return method === 'S256' ? undefined : faults.method
  return isDemanded(ask, client)
    ? refusal(`code_challenge is required for ${client.client_type} clients`)
    : undefined
}

/** Columns of a code. */
export function challengeOf({ values: { code_challenge } }: OAuthParameters): Row {
  return code_challenge === undefined ? {} : { challenge: code_challenge, challenge_method: 'S256' }
}

/** At the token endpoint. */
export function validateVerifier(ask: EndpointRequest, client: Row): OAuthError | undefined {
  const { code_verifier: verifier } = ask.parameters.values
  if (verifier === undefined) return isDemanded(ask, client) ? faults.missing : undefined
  return verifier.length >= 43 && verifier.length <= 128 ? undefined : faults.length
}

/** The challenge that a code must have: none without a verifier, so that nobody can leave it out. */
export function provenChallenge({ model, parameters }: EndpointRequest): Where {
  if (!model.hasPkce) return {}
  const { code_verifier: verifier } = parameters.values
  return { challenge: verifier === undefined ? null : hash('sha256', verifier, 'base64url') }
}

function isDemanded({ model, config: { pkce } }: EndpointRequest, { client_type }: Row): boolean {
  if (!model.hasPkce || pkce === 'none') return false
  return pkce === 'strict' || client_type === 'public'
}
