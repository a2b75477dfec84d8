// Tracks a request that is authenticated with a user's token. Access control admits a request when it begins,
// but a client can delay its body, and an event stream never ends. Such a request is disconnected when the
// user is revoked. Any other read is checked again before its response, and a write at its commit
// (base/actor.ts).
import type { ParameterizedContext } from 'koa'
import { type Clock, type Timer, timerMsMax } from '../../base/clock.ts'
import type { LoggedChange } from '../../event-log/event-pages.ts'
import { hasExpired, hashToken, type UserRow } from '../../model/entities/users.ts'
import { usersTable } from '../../model/stored.ts'
import { unauthorized } from './errors.ts'
import type { LogView } from './log-view.ts'

/** The users as this node has applied them. */
export interface UserSource extends Pick<LogView, 'watch'> {
  /** @throws {AdminError} 503 if the node cannot look up users */
  find(tokenHash: string): Promise<UserRow | null>
}

export class UserRequest implements Disposable {
  readonly #ctx: ParameterizedContext
  readonly #users: UserSource
  readonly #clock: Clock
  readonly #tokenHash: string
  readonly #watch: { end(): void }
  #user: UserRow | undefined
  /** Counts changes of the user, so that a lookup can detect a concurrent change. */
  #changes = 0
  #expiry: Timer | undefined
  #isRevoked = false

  constructor(ctx: ParameterizedContext, token: string, users: UserSource, clock: Clock) {
    this.#ctx = ctx
    this.#users = users
    this.#clock = clock
    this.#tokenHash = hashToken(token)
    this.#watch = users.watch({ apply: (events) => this.#onEvents(events), onGap: () => this.#recheck() })
  }

  /** Returns undefined if the token admits nobody. */
  async authenticate(): Promise<UserRow | undefined> {
    const user = await this.#find()
    if (!user?.enabled || hasExpired(user, this.#clock.now())) return undefined
    this.#user = user
    this.#check(user)
    return user
  }

  /**
   * A read that has waited could show secrets that were replaced after the revocation.
   * @throws {AdminError} 401 if the user was revoked while the handler of a GET ran
   */
  checkResponse(): void {
    if (!this.#isRevoked || this.#ctx.method !== 'GET') return
    // The handler may have opened a stream since the revocation.
    this.#disconnect()
    throw unauthorized()
  }

  /** An event stream outlasts its handler, and is watched until it closes. */
  [Symbol.dispose](): void {
    const { respond, res } = this.#ctx
    if (respond === false && !res.closed) res.once('close', () => this.#stop())
    else this.#stop()
  }

  async #find(): Promise<UserRow | null> {
    const changes = this.#changes
    const user = await this.#users.find(this.#tokenHash)
    return changes === this.#changes ? user : this.#find()
  }

  #onEvents(events: readonly LoggedChange[]): void {
    for (const { entity, old, new: row } of events) {
      if (entity !== usersTable.name || old?.token_hash !== this.#tokenHash) continue
      this.#changes++
      this.#check(row as UserRow | null)
    }
  }

  /**
   * Called when the node has skipped events. Holds back all output to the client until the user has been
   * looked up again.
   */
  #recheck(): void {
    this.#changes++
    if (!this.#user) return
    const { socket } = this.#ctx.req
    socket.cork()
    void this.#find()
      .then((user) => this.#check(user))
      .catch(() => this.#disconnect())
      .finally(() => socket.uncork())
  }

  #check(current: UserRow | null): void {
    if (!this.#user) return
    this.#expiry?.cancel()
    const nowMs = this.#clock.now()
    if (!current || !keepsRights(this.#user, current) || hasExpired(current, nowMs)) this.#revoke()
    else if (current.expires_at !== null) {
      const delayMs = Math.min(current.expires_at - nowMs, timerMsMax)
      this.#expiry = this.#clock.after(delayMs, () => this.#check(current))
    }
  }

  #revoke(): void {
    this.#isRevoked = true
    this.#disconnect()
  }

  /** Ends a request that would not end by itself. */
  #disconnect(): void {
    const { req, respond } = this.#ctx
    if (this.#user && (!req.complete || respond === false)) req.socket.destroy()
  }

  #stop(): void {
    this.#user = undefined
    this.#watch.end()
    this.#expiry?.cancel()
  }
}

function keepsRights(admitted: UserRow, { id, token_hash, enabled, roles }: UserRow): boolean {
  const isSame = id === admitted.id && token_hash === admitted.token_hash
  return isSame && enabled && admitted.roles.every((role) => roles.includes(role))
}
