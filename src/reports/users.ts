// The administrators of a gateway, their roles and their rights, as the Admin API shows them. Members are
// only ever added.

/** In rising order: each right includes those before it. */
export const rights = ['none', 'read', 'consumers', 'admin', 'users'] as const

export type Right = (typeof rights)[number]

export const roles = {
  'super-admin': { right: 'users', comment: 'Does everything, and manages users.' },
  admin: { right: 'admin', comment: 'Does everything except managing users.' },
  'consumer-admin': {
    right: 'consumers',
    comment: 'Writes consumers, their credentials and their memberships. Reads the rest without secrets.',
  },
  'read-only': { right: 'read', comment: 'Reads the configuration without its secrets.' },
} as const satisfies Readonly<Record<string, { readonly right: Right; readonly comment: string }>>

export type Role = keyof typeof roles

export const roleNames = Object.keys(roles) as readonly Role[]

/** The name of a sign-in is this prefix and the person's `admin_claim`. No other user has a colon. */
export const signInPrefix = 'oidc:'

export type User = {
  readonly id: string
  /** Unique, except that a person has one sign-in for each browser tab. */
  readonly name: string
  readonly enabled: boolean
  readonly comment: string | null
  readonly roles: readonly Role[]
  /** Seconds since 1970. */
  readonly created_at: number
  readonly updated_at: number
  /** Seconds until the user expires; null if it never does. */
  readonly ttl: number | null
  /** Both are null unless the user is a sign-in by OpenID Connect. */
  readonly issuer: string | null
  readonly subject: string | null
}

/** The response that creates a user has its token, if Troop has made it. No other response has. */
export type CreatedUser = User & { readonly user_token?: string }

/** The response of `GET /userinfo`. */
export type UserInfo = {
  /** `token` is a token of the node's settings. */
  readonly kind: 'user' | 'sign-in' | 'token'
  /** Null for a token without a name. */
  readonly name: string | null
  readonly roles: readonly Role[]
  readonly ttl: number | null
}

/** Returns the name that events record. It has a prefix, since some bare names have a meaning: `plugins`. */
export function actorOfUser(name: string): string {
  return name.startsWith(signInPrefix) ? name : `user:${name}`
}

/** Returns the highest right of some roles. A role that this version does not know gives no right. */
export function rightOf(names: readonly string[]): Right {
  return (
    rights.findLast((right) => names.some((name) => isRole(name) && roles[name].right === right)) ?? 'none'
  )
}

export function isRole(name: unknown): name is Role {
  return roleNames.includes(name as Role)
}

export function includesRight(held: Right, needed: Right): boolean {
  return rights.indexOf(held) >= rights.indexOf(needed)
}
