// The administrators of a gateway. They are not among the model's entities, so files, exports and undo do not
// include them.
import { hash } from 'node:crypto'
import type { Row } from '../../base/json.ts'
import type { Random } from '../../base/random.ts'
import { flag, identity, required, set, text } from '../fields.ts'
import type { Entity } from '../schema.ts'

const { tags: _, ...untagged } = identity

export const users: Entity = {
  name: 'rbac_users',
  plainFields: ['roles', 'comment', 'issuer', 'subject'],
  key: 'name',
  expires: true,
  secrets: ['token_hash'],
  lookups: ['token_hash'],
  fields: {
    ...untagged,
    name: text(required),
    token_hash: text({ ...required, unique: true }),
    enabled: flag(true),
    roles: set(text(), required),
    comment: text(),
    issuer: text(),
    subject: text(),
  },
}

export interface UserRow extends Row {
  readonly id: string
  readonly created_at: number
  readonly updated_at: number
  readonly name: string
  readonly token_hash: string
  readonly enabled: boolean
  /** A later version may have stored roles that this one does not have. */
  readonly roles: readonly string[]
  readonly comment: string | null
  /** Both are null unless the user is a sign-in by OpenID Connect. */
  readonly issuer: string | null
  readonly subject: string | null
  /** Milliseconds since 1970. */
  readonly expires_at: number | null
}

export function newToken(random: Random): string {
  return random.hex(32)
}

/** Tokens are too long to be guessed, so the hash needs no salt, and can be looked up. */
export function hashToken(token: string): string {
  return hash('sha256', token)
}

/** Users are deleted some time after they expire. Unlike for a credential, 0 is a time in the past. */
export function hasExpired({ expires_at }: UserRow, nowMs: number): boolean {
  return expires_at !== null && expires_at <= nowMs
}

/** Returns the seconds that the user has left, or null if it never expires. */
export function ttlOf({ expires_at }: UserRow, nowMs: number): number | null {
  return expires_at === null ? null : Math.max(0, Math.ceil((expires_at - nowMs) / 1000))
}
