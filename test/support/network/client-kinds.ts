// The kinds of client certificates that `ssl_verify_client` tells apart, and what nginx does with each.
import type { Issued, OpensslIssuer } from './issuing.ts'

export const modes = ['on', 'optional', 'optional_no_ca'] as const

type Outcome = 'SUCCESS' | 'NONE' | 'FAILED' | '400 missing' | '400 invalid'
type Outcomes = readonly [on: Outcome, optional: Outcome, optionalNoCa: Outcome]

const valid: Outcomes = ['SUCCESS', 'SUCCESS', 'SUCCESS']
const invalid: Outcomes = ['400 invalid', '400 invalid', '400 invalid']
const unknown: Outcomes = ['400 invalid', '400 invalid', 'FAILED']

export function clientKinds(issuing: OpensslIssuer) {
  const root = issuing.authority('root')
  const middle = issuing.authority('middle', { by: root })
  const oldRoot = issuing.unusual('version 1', '/CN=old root')
  const pinned = issuing.issue('/CN=pinned', { extensions: ['basicConstraints=CA:FALSE'] })
  const signing = issuing.issue('/CN=signing', { extensions: ['keyUsage=digitalSignature'] })
  const unflagged = issuing.issue('/CN=unflagged root', { extensions: ['keyUsage=keyCertSign'] })
  const oldClient = issuing.unusual('version 1', '/CN=old client', root)
  const by = (issuer: Issued, ...extensions: string[]) =>
    issuing.issue('/CN=alice', { by: issuer, extensions })
  const alice = by(root, 'extendedKeyUsage=clientAuth')
  const kinds: Record<string, readonly [client: Issued | undefined, outcomes: Outcomes]> = {
    none: [undefined, ['400 missing', 'NONE', 'NONE']],
    valid: [alice, valid],
    'one intermediate': [by(middle), valid],
    'a root of version 1': [by(oldRoot), valid],
    'listed itself': [pinned, valid],
    'listed itself, and only for signatures': [signing, valid],
    'a root without the CA flag': [by(unflagged), valid],
    'two intermediates': [by(issuing.authority('lower', { by: middle })), unknown],
    expired: [issuing.unusual('expired', '/CN=alice', root), invalid],
    'for servers only': [by(root, 'extendedKeyUsage=serverAuth'), invalid],
    'unknown authority': [by(issuing.authority('stranger')), unknown],
    'self-signed': [issuing.issue('/CN=alice'), unknown],
  }
  const forged = {
    'by a namesake of the root': by(issuing.authority('root')),
    'by a client': by(alice),
    'by a listed client': by(pinned),
    'by a listed client that only signs': by(signing),
    'by a listed client of version 1': by(oldClient),
  }
  const authorities = [root, oldRoot, pinned, signing, unflagged, oldClient].map(({ cert }) => cert)
  return { root, alice, kinds, forged, authorities }
}

/** @param verify  the value of `ssl_client_verify` that the service has received */
export function outcomeOf(status: number, body: string, verify: unknown): string {
  if (status === 200) return String(verify).replace(/:.+/, '')
  if (body.includes('No required SSL certificate was sent')) return `${status} missing`
  return body.includes('The SSL certificate error') ? `${status} invalid` : `${status} ${body}`
}
