// The challenges of 401 replies. A 401 without one is invalid (RFC 9110, 15.5.2), and some clients, Java's
// HttpClient among them, throw an exception instead of returning it.
import { Refusal } from '../../plugins/api/plugin.ts'

/** @param challenge  value of `WWW-Authenticate` */
export function unauthorized(body: string | object, challenge: string): Refusal {
  return new Refusal(401, body, { 'WWW-Authenticate': challenge })
}

/**
 * Returns the challenge for an authentication scheme. The one for `Basic` requests UTF-8, since the default
 * is Latin-1 in many clients (RFC 7617, 2.1).
 */
export function challengeOf(scheme: string): string {
  const charset = scheme.toLowerCase() === 'basic' ? ', charset="UTF-8"' : ''
  return `${scheme} realm="troop"${charset}`
}
