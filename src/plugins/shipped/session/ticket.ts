// A ticket is the encrypted content of a session cookie. Only nodes that have the same secret can read or
// create it.

import { hash } from 'node:crypto'
import type { Random } from '../../../base/random.ts'
import type { ClaimsBySource } from '../../kit/auth/claim-headers.ts'
import { sealJson, unsealJson } from '../../kit/auth/sealed-json.ts'

/** Times are in seconds since 1970. */
export interface Ticket {
  /** The id of the session. All its cookies have the same id, even after a renewal. */
  readonly id: string
  /** When the caller authenticated. */
  readonly madeAt: number
  /** When the ticket was last renewed; at first, `madeAt`. */
  readonly renewedAt: number
  /** When it was last used, give or take a minute. */
  readonly usedAt: number
  /** Null with `storage: kong`, where the session's row holds the caller. */
  readonly caller: Caller | null
  /** True if the ticket was issued before its row was stored. */
  readonly isPending?: boolean
}

/** The consumer and credential of a session. */
export interface Caller {
  readonly consumer: string
  readonly credential: string
  /** Name of the table that has the credential. Absent with custom plugins, and if stored by 0.2.0. */
  readonly table?: string | undefined
  /** A digest of the credential's password or key at login. Absent if stored by 0.3.0 or older. */
  readonly fingerprint?: string | undefined
  /** The consumer that owns the credential, if Lua has assigned another consumer to the caller. */
  readonly owner?: string
  readonly groups: readonly string[] | null
  /** The claims that the service got at the login. Absent if stored by 0.9.0 or older. */
  readonly claims?: ClaimsBySource | undefined
  /** Only with `storage: cookie`. Nodes before 0.11.0 do not set or read it, or the members below. */
  readonly loggedInAt?: number
  /** The session's absolute expiry, which no route's timeouts can extend. */
  readonly endsAt?: number | undefined
  /** The oauth2 token of the login. */
  readonly accessToken?: string
  /** A digest of the value behind the credential's vault reference at login. */
  readonly vaultDigest?: string | undefined
  /** Kong's SHA-1 of the password, if the credential still had it at login. */
  readonly oldHash?: string
}

type Packed = readonly [
  id: string,
  madeAt: number,
  renewedAt: number,
  usedAt: number,
  caller: Caller | null,
  isPending?: true,
]

export function keyOf(secret: string): Buffer {
  return hash('sha256', `session ${secret}`, 'buffer')
}

/**
 * Encrypts a ticket.
 * @param purpose  separates tickets with the same secret that must not be interchangeable
 */
export function seal(ticket: Ticket, key: Buffer, purpose: string, random: Random): string {
  const { id, madeAt, renewedAt, usedAt, caller, isPending } = ticket
  return sealJson([id, madeAt, renewedAt, usedAt, caller, ...(isPending ? [true] : [])], key, purpose, random)
}

/** Returns undefined for anything that `seal` has not produced. */
export function unseal(text: string, key: Buffer, purpose: string): Ticket | undefined {
  const packed = unsealJson<Packed>(text, key, purpose)
  if (!packed) return undefined
  const [id, madeAt, renewedAt, usedAt, caller, isPending = false] = packed
  return { id, madeAt, renewedAt, usedAt, caller, isPending }
}
