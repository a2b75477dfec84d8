// The author of a write. A user's write commits only if that user has not lost any role by commit time.
import { AsyncLocalStorage } from 'node:async_hooks'

/** The name is recorded as the author of the logged events. */
export type Actor = string | UserActor

export interface UserActor {
  readonly name: string
  readonly userId: string
  /** The roles by which the request was admitted. */
  readonly roles: readonly string[]
}

const requests = new AsyncLocalStorage<{ user: UserActor | undefined }>()

export function nameOfActor(actor: Actor): string {
  return typeof actor === 'string' ? actor : actor.name
}

/**
 * Runs a request on behalf of `actor`. Work that outlasts the request is no longer attributed to its user.
 */
export async function actAs<T>(actor: Actor, run: () => Promise<T>): Promise<T> {
  if (typeof actor === 'string') return run()
  const request: { user: UserActor | undefined } = { user: actor }
  try {
    return await requests.run(request, run)
  } finally {
    request.user = undefined
  }
}

/**
 * Returns the actor for a component that writes under its own name, such as a plugin. Within `actAs`, the
 * write still requires that the calling user keeps its roles.
 */
export function onBehalfOfCaller(name: string): Actor {
  const user = requests.getStore()?.user
  return user ? { ...user, name } : name
}
