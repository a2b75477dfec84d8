// The content of a cookie: only nodes that have the same secret can read or make one.
import { createCipheriv, createDecipheriv, hash } from 'node:crypto'
import type { Random } from '../../base/random.ts'

/** Times are in seconds since 1970. */
export interface Ticket {
  /** Of the session: all its cookies and their successors have the same. */
  readonly id: string
  /** When the caller authenticated. */
  readonly madeAt: number
  /** When it replaced its predecessor, or else was made. */
  readonly renewedAt: number
  /** When it was last used, give or take a minute. */
  readonly usedAt: number
  /** Null if a row has it. */
  readonly caller: Caller | null
}

/** The consumer and credential of a session. */
export interface Caller {
  readonly consumer: string
  readonly credential: string
  /** Name of the table that has the credential. Custom plugins and nodes of 0.2.0 name none. */
  readonly table?: string | undefined
  readonly groups: readonly string[] | null
}

const cipher = 'aes-256-gcm'
const nonceBytes = 12
const tagBytes = 16

export function keyOf(secret: string): Buffer {
  return hash('sha256', `session ${secret}`, 'buffer')
}

/** @param purpose  tells apart tickets of the same secret that must not stand for each other */
export function seal(ticket: Ticket, key: Buffer, purpose: string, random: Random): string {
  const { id, madeAt, renewedAt, usedAt, caller } = ticket
  const nonce = Buffer.from(random.hex(nonceBytes), 'hex')
  const sealing = createCipheriv(cipher, key, nonce).setAAD(Buffer.from(purpose))
  const text = JSON.stringify([id, madeAt, renewedAt, usedAt, caller])
  return Buffer.concat([nonce, sealing.update(text, 'utf8'), sealing.final(), sealing.getAuthTag()]).toString(
    'base64url',
  )
}

/** Returns undefined for anything that `seal` has not made. */
export function unseal(text: string, key: Buffer, purpose: string): Ticket | undefined {
  const bytes = Buffer.from(text, 'base64url')
  if (bytes.length <= nonceBytes + tagBytes) return undefined
  const opening = createDecipheriv(cipher, key, bytes.subarray(0, nonceBytes), { authTagLength: tagBytes })
    .setAAD(Buffer.from(purpose))
    .setAuthTag(bytes.subarray(-tagBytes))
  try {
    const json =
      opening.update(bytes.subarray(nonceBytes, -tagBytes), undefined, 'utf8') + opening.final('utf8')
    const [id, madeAt, renewedAt, usedAt, caller] = JSON.parse(json)
    return { id, madeAt, renewedAt, usedAt, caller }
  } catch {
    return undefined
  }
}
