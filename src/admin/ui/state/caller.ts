// The user who is signed in to this tab. Only a node with `enforce_rbac` reports one.
import { computed, effect, signal } from '@preact/signals'
import type { Row } from '../../../base/json.ts'
import type { UserInfo } from '../../../reports/user-reports.ts'
import { asFailure, authError, read, request, setToken, token } from './admin-client.ts'
import { Repeater } from './clock.ts'
import { pollMs } from './cluster.ts'
import { canRead, right } from './rights.ts'

/** Undefined until it is known, and null without `enforce_rbac`. */
export const caller = signal<UserInfo | null | undefined>(undefined)

export const canManageUsers = computed(() => Boolean(caller.value) && right.value === 'users')

/**
 * How long to wait for the node to end a sign-in. If that fails, the sign-in expires by itself, and its token
 * is discarded anyway.
 */
const signOutLimitMs = 5000

export function followCaller(): void {
  const loader = new Repeater(async () => {
    try {
      caller.value = await readCaller()
    } catch (error) {
      if (asFailure(error).isTransient) return pollMs
    }
    // Without a role, this is the only request through which the UI can detect that it has been given one.
    return canRead.peek() || authError.peek() ? undefined : pollMs
  })
  effect(() => {
    void [token.value, right.value]
    if (!authError.value) loader.run()
  })
}

async function readCaller(): Promise<UserInfo | null> {
  // A node with users always requires a token.
  if (token.peek() === '') return null
  const hasUsers = !canRead.peek() || (await read<{ configuration: Row }>('/')).configuration.enforce_rbac
  return hasUsers === true || hasUsers === 'on' ? read<UserInfo>('/userinfo') : null
}

/** The reload drops all data that the token has given access to. */
export async function signOut(): Promise<void> {
  const known = caller.peek() ?? (await readCaller().catch(() => null))
  if (known?.kind === 'sign-in')
    await request('DELETE', '/auth', { signal: AbortSignal.timeout(signOutLimitMs) }).catch(() => undefined)
  setToken('')
  location.reload()
}
