// Describes a change to a user or a sign-in. Users are not ordinary entities, so they have no `Kind`.
import type { Row } from '../../../base/json.ts'
import type { ShownEvent } from '../../../reports/cluster-activity.ts'
import { signInPrefix } from '../../../reports/users.ts'
import { type Difference, differencesOf, mask } from './differences.ts'
import { formatDay, formatTime } from './numbers.ts'

export const usersTable = 'gateway_rbac_users'

/** Returns a name without the prefix that users and sign-ins have in the log. */
export function bareName(name: string): string {
  return name.replace(/^(user|oidc):/, '')
}

/** Returns undefined if the caller may not see users. */
export function changedUser({ old, new: next }: ShownEvent): { name: string; isSignIn: boolean } | undefined {
  const { name } = next ?? old ?? {}
  if (typeof name !== 'string' || name === mask) return undefined
  return { name: bareName(name), isSignIn: name.startsWith(signInPrefix) }
}

export function userDifferences({ old, new: next }: ShownEvent): Difference[] {
  return differencesOf(old && readable(old), next && readable(next))
}

/** `31 Dec, 14:05`. */
export function expiryOf(at: number): string {
  return `${formatDay(at)}, ${formatTime(at)}`
}

function readable({ token_hash: _, expires_at: at, ...row }: Row): Row {
  return { ...row, expires: typeof at === 'number' ? expiryOf(at) : (at ?? null) }
}
