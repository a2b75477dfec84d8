// Request handlers for users. As for any other entity, a write is applied on all nodes before its response is
// sent.

import type { RouterContext } from '@koa/router'
import { pageEnd, parseOffset, parseSize } from '../../admin/kong3/listing.ts'
import { rejectWith } from '../../admin/kong3/rejections.ts'
import { abandonmentOf } from '../../admin/server/abandoned-write.ts'
import { type DeliveryOptions, deliver, rethrowAfterReplication } from '../../admin/server/delivery.ts'
import { AdminError, badRequest, notFound } from '../../admin/server/errors.ts'
import { actorOf } from '../../admin/server/request.ts'
import type { Actor } from '../../base/actor.ts'
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { AlreadyExists } from '../../datastore/rows/errors.ts'
import type { RowReader, Store, StoreTransaction } from '../../datastore/rows/store.ts'
import { hasExpired, hashToken, newToken, ttlOf, type UserRow } from '../../model/entities/users.ts'
import { uniqueViolation } from '../../model/errors.ts'
import { usersTable } from '../../model/stored.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import type { CreatedUser, User } from '../../reports/user-reports.ts'
import type { Role } from '../../reports/users.ts'

export interface UserApiOptions extends DeliveryOptions {
  readonly store: Store
  readonly clock: Clock
  readonly random: Random
}

export type NewUser = Pick<User, 'name' | 'roles'> &
  Partial<Pick<CreatedUser, 'user_token' | 'enabled' | 'comment' | 'ttl' | 'issuer' | 'subject'>>

/** Members that are absent stay as they are. */
export type UserChange = Partial<Pick<User, 'enabled' | 'comment' | 'roles' | 'ttl'>>

/** Far more sign-ins than one person makes in an hour. */
const sameNameUsersMax = 10_000

export class UserApi {
  readonly #options: UserApiOptions

  constructor(options: UserApiOptions) {
    this.#options = options
  }

  async list(ctx: RouterContext) {
    const size = parseSize(ctx)
    const after = (parseOffset(ctx, ([id]) => isUuid(id))?.[0] ?? null) as string | null
    const found = (await this.#options.store.listById(usersTable, { after, size: size + 1 })) as UserRow[]
    const page = found.slice(0, size)
    const last = found.length > size ? [page.at(-1)?.id as string] : null
    const shown = page.filter((user) => !this.#hasExpired(user)).map((user) => this.#show(user))
    return { data: shown, ...pageEnd(ctx, last) }
  }

  /** @param key  a name or an id, here and below */
  async read(key: string): Promise<User> {
    const [user] = await this.#find(this.#options.store, key)
    return this.#show(user)
  }

  /** Generates a token unless one is given. Only a generated token is returned. */
  async create(ctx: RouterContext, user: NewUser, actor: Actor = actorOf(ctx)): Promise<CreatedUser> {
    const { user_token: given, ...fields } = user
    const token = given ?? newToken(this.#options.random)
    const created = await this.#write(ctx, actor, async (rows) => {
      const existing = (await rows.read(usersTable, { name: user.name, subject: null })) as UserRow | null
      if (existing && this.#hasExpired(existing)) await rows.remove(usersTable, { id: existing.id })
      const columns = this.#columnsOf(fields)
      return rows.insert(usersTable, {
        ...columns,
        created_at: columns.updated_at,
        token_hash: hashToken(token),
      })
    }).catch((error) => rejectDuplicate(error, user.name))
    return { ...this.#show(created as UserRow), ...(given === undefined && { user_token: token }) }
  }

  async change(
    ctx: RouterContext,
    key: string,
    changeOf: (user: User, tokenHash: string) => UserChange | Promise<UserChange>,
  ): Promise<User> {
    const changed = await this.#write(ctx, actorOf(ctx), async (rows) => {
      const [{ id, subject }] = await this.#find(rows, key)
      if (subject !== null)
        throw badRequest('A sign-in gets its roles from the issuer, so it can only be deleted')
      return rows.update(usersTable, { id }, async (current) => ({
        ...current,
        ...this.#columnsOf(await changeOf(this.#show(current as UserRow), current.token_hash as string)),
      }))
    })
    if (!changed) throw notFound()
    return this.#show(changed as UserRow)
  }

  /** The name of a sign-in selects all sign-ins of that person. */
  async remove(ctx: RouterContext, key: string, actor: Actor = actorOf(ctx)): Promise<void> {
    await this.#write(ctx, actor, async (rows) => {
      for (const { id } of await this.#find(rows, key)) await rows.remove(usersTable, { id })
    })
  }

  /** @throws {AdminError} 404, so that a misspelt name does not look like a revocation */
  async #find(rows: RowReader, key: string): Promise<readonly [UserRow, ...UserRow[]]> {
    const id = key.toLowerCase()
    const where = isUuid(id) ? { id } : { name: key }
    const found = (await rows.listById(usersTable, {
      where,
      after: null,
      size: sameNameUsersMax,
    })) as UserRow[]
    const [first, ...others] = found.filter((user) => !this.#hasExpired(user))
    if (!first) throw notFound()
    return [first, ...others]
  }

  async #write<T>(
    ctx: RouterContext,
    actor: Actor,
    work: (rows: StoreTransaction) => Promise<T>,
  ): Promise<T> {
    let result!: T
    const { store } = this.#options
    const run = async (rows: StoreTransaction) => {
      result = await work(rows)
    }
    // Users rarely change, so one lock serializes all of their writes.
    const written = await store
      .write(actor, run, { subjects: [usersTable.name], isAbandoned: abandonmentOf(ctx) })
      .catch((error) => rethrowAfterReplication(ctx, error, store, actor))
    await deliver(ctx, written, this.#options)
    return result
  }

  #columnsOf({ ttl, ...fields }: UserChange) {
    const nowMs = this.#options.clock.now()
    const expiry = ttl !== undefined && { expires_at: ttl === null ? null : nowMs + ttl * 1000 }
    return { ...fields, ...expiry, updated_at: Math.floor(nowMs / 1000) }
  }

  #hasExpired(user: UserRow): boolean {
    return hasExpired(user, this.#options.clock.now())
  }

  #show(user: UserRow): User {
    const { id, name, enabled, comment, created_at, updated_at, issuer, subject } = user
    const [roles, ttl] = [user.roles as readonly Role[], ttlOf(user, this.#options.clock.now())]
    return { id, name, enabled, comment, roles, created_at, updated_at, ttl, issuer, subject }
  }
}

/** The default error response would show the hash of a token. */
function rejectDuplicate(error: unknown, name: string): never {
  if (!(error instanceof AlreadyExists)) throw error
  if (error.attribute === 'name') return rejectWith(uniqueViolation({ name }))
  throw new AdminError(409, 'Another user already has this token')
}
