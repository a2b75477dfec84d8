// The author of a write. The write of a user commits only if that user still has its roles at the commit.
import { AsyncLocalStorage } from 'node:async_hooks'

/** Events record the name. */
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

/** Runs a request. Work that outlasts the request is not its user's any more. */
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
 * Returns the actor for a part that writes under its own name, such as a plugin. Within `actAs`, its write
 * depends on that user.
 */
export function onBehalfOfCaller(name: string): Actor {
  const user = requests.getStore()?.user
  return user ? { ...user, name } : name
}
