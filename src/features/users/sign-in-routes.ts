// /auth: the sign-in to the Admin UI by OpenID Connect, which creates a user that expires. A node stores
// nothing before the issuer has vouched for a person, so any node can finish what another has begun.
import { hash } from 'node:crypto'
import type { RouterContext } from '@koa/router'
import { z } from 'zod'
import { writeHeaders } from '../../admin/kong3/entity-routes.ts'
import { signInPath } from '../../admin/server/access-control.ts'
import { type AdminOperation, jsonResponse } from '../../admin/server/admin-operation.ts'
import type { AdminServerOptions } from '../../admin/server/admin-server.ts'
import { badRequest, forbidden, SignInUnavailable, unauthorized } from '../../admin/server/errors.ts'
import { send } from '../../admin/server/reply.ts'
import { parametersOf, userOf } from '../../admin/server/request.ts'
import type { JsonObject } from '../../base/json.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { LogFields } from '../../base/logs/logger.ts'
import { text } from '../../reports/member-types.ts'
import { createdUser } from '../../reports/user-reports.ts'
import { signInActor, signInPrefix } from '../../reports/users.ts'
import { type ClaimRules, groupsOf, personOf } from './person.ts'
import { UserApi, type UserApiOptions } from './user-api.ts'

export interface SignInOptions {
  readonly rules: ClaimRules
  /** Resolves to the URL of the issuer's page. */
  begin(attempt: Attempt): Promise<IssuerResult<string>>
  /**
   * Resolves to the verified claims.
   * @param search  the query that the issuer gave the browser
   */
  redeem(attempt: Attempt, search: string): Promise<IssuerResult<JsonObject>>
}

/**
 * The reason for a rejection contains no secrets. `away` means that the issuer is unreachable; the cause is
 * already in the log.
 */
export type IssuerResult<Value> =
  | { readonly kind: 'given'; readonly value: Value }
  | { readonly kind: 'refused'; readonly reason: string }
  | { readonly kind: 'away' }

type Attempt = Readonly<Record<'state' | 'nonce' | 'verifier', string>>

type Deps = UserApiOptions & Pick<AdminServerOptions, 'requireWritable'>

/** A person who is removed at the issuer loses access after this time. */
const signInTtlSeconds = 3600

/**
 * The limit of concurrent code exchanges, since anybody can make a node call the issuer. Real users need far
 * fewer, as each call is short.
 */
const redemptionsMax = 16

/**
 * This many more are reserved for client addresses that have none in progress. Otherwise one attacker could
 * lock everybody out.
 */
const redemptionsReserved = 16

/** The longest codes, those of Entra ID, have some 2,000 characters. */
const bodyBytesMax = 16 * 1024

/** Bounds text from unauthenticated clients and from the issuer in responses and in the log. */
const quotedLengthMax = 500

const issuerUnreachableMessage =
  'This node did not get a usable response from the issuer; see its log for the reason. Tokens still work'

export function signInRoutes(options: SignInOptions, deps: Deps): readonly AdminOperation[] {
  const signIns = new SignIns(options, deps)
  const common = { path: signInPath, right: 'none' } as const
  const attempt = { state: text, nonce: text, verifier: text }
  return [
    {
      ...common,
      method: 'get',
      summary: 'Starts an OpenID Connect sign-in',
      isOpen: true,
      responses: {
        200: jsonResponse(
          "The issuer's sign-in page, and the secrets needed to complete the sign-in",
          z.object({ url: text, ...attempt }),
        ),
        503: 'The issuer is unreachable',
      },
      handle: (ctx) => signIns.begin(ctx),
    },
    {
      ...common,
      method: 'post',
      summary: 'Completes a sign-in using the query string that the issuer returned to the browser',
      isOpen: true,
      body: z.object({ search: text, ...attempt }),
      bodyBytesMax,
      responses: {
        201: jsonResponse('The sign-in, with its token', createdUser, writeHeaders),
        400: 'A field is missing',
        401: 'The issuer rejected the sign-in, or its response belongs to a different sign-in',
        403: 'The user has no role or no usable name, or the Host or Origin is not allowed',
        413: 'The body is larger than 16 KB',
        503: 'The issuer or the database is unreachable, or too many sign-ins are in progress on the node',
      },
      handle: (ctx) => signIns.finish(ctx),
    },
    {
      ...common,
      method: 'delete',
      summary: 'Signs the caller out',
      responses: {
        204: { description: 'The token is no longer valid', headers: writeHeaders },
        400: 'The token does not belong to a sign-in',
        503: 'The database is unreachable or busy',
      },
      handle: (ctx) => signIns.end(ctx),
    },
  ]
}

class SignIns {
  readonly #options: SignInOptions
  readonly #deps: Deps
  readonly #users: UserApi
  readonly #throttle: LogThrottle
  /** The address of the client, once for each redemption that is under way. */
  readonly #redeeming: string[] = []

  constructor(options: SignInOptions, deps: Deps) {
    this.#options = options
    this.#deps = deps
    this.#users = new UserApi(deps)
    this.#throttle = new LogThrottle(deps.clock)
  }

  async begin(ctx: RouterContext): Promise<void> {
    ctx.set('Cache-Control', 'no-store')
    const attempt = attemptOf(this.#deps.random.hex(32))
    const result = await this.#options.begin(attempt)
    if (result.kind === 'refused') this.#log(ctx, 'issuer offers no sign-in', { reason: result.reason })
    if (result.kind !== 'given') throw new SignInUnavailable(issuerUnreachableMessage)
    send(ctx, 200, { url: result.value, ...attempt })
  }

  async finish(ctx: RouterContext): Promise<void> {
    ctx.set('Cache-Control', 'no-store')
    const { attempt, search } = parseReturn(await parametersOf(ctx, bodyBytesMax))
    await this.#deps.requireWritable()
    const claims = await this.#redeem(ctx, attempt, search)
    const person = personOf(claims, this.#options.rules)
    if ('refusal' in person) {
      const groups = JSON.stringify(groupsOf(claims, this.#options.rules)).slice(0, quotedLengthMax)
      this.#log(ctx, 'person not admitted', { reason: person.refusal, groups })
      throw forbidden(person.refusal)
    }
    const user = {
      ...person,
      name: signInPrefix + person.name,
      issuer: String(claims.iss),
      ttl: signInTtlSeconds,
    }
    send(ctx, 201, await this.#users.create(ctx, { ...user, enabled: true }, signInActor))
  }

  async end(ctx: RouterContext): Promise<void> {
    const user = userOf(ctx)
    if (!user?.subject) throw badRequest('This token does not belong to a sign-in')
    await this.#deps.requireWritable()
    await this.#users.remove(ctx, user.id, signInActor)
    ctx.status = 204
  }

  async #redeem(ctx: RouterContext, attempt: Attempt, search: string): Promise<JsonObject> {
    const [{ ip: client }, clients] = [ctx, this.#redeeming]
    if (clients.length >= redemptionsMax + (clients.includes(client) ? 0 : redemptionsReserved)) {
      this.#log(ctx, 'too many sign-ins at once', { redemptionsMax })
      throw new SignInUnavailable('Too many sign-ins are in progress on this node. Sign in again')
    }
    clients.push(client)
    const result = await this.#options
      .redeem(attempt, search)
      .finally(() => clients.splice(clients.indexOf(client), 1))
    if (result.kind === 'given') return result.value
    if (result.kind === 'away') throw new SignInUnavailable(issuerUnreachableMessage)
    const reason = result.reason.slice(0, quotedLengthMax)
    this.#log(ctx, 'sign-in failed', { reason })
    throw unauthorized(`Sign-in failed: ${reason}`)
  }

  #log({ ip: client, state: { requestId } }: RouterContext, message: string, fields: LogFields): void {
    this.#throttle.log(message, (suppressed) =>
      this.#deps.logger.warn(message, { ...fields, client, requestId, keptBack: suppressed }),
    )
  }
}

/**
 * The verifier is the only value that never appears in a URL. The nonce is derived from it, so a stolen code
 * is useless even at an issuer that ignores PKCE.
 */
function attemptOf(verifier: string): Attempt {
  const digest = (purpose: string) => hash('sha256', `${purpose} ${verifier}`, 'base64url')
  return { state: digest('state'), nonce: digest('nonce'), verifier }
}

function parseReturn({ search, state, nonce, verifier }: JsonObject): { attempt: Attempt; search: string } {
  if (typeof search !== 'string' || typeof verifier !== 'string' || !state || !nonce)
    throw badRequest('search, state, nonce and verifier must be strings')
  const attempt = attemptOf(verifier)
  if (state !== attempt.state || nonce !== attempt.nonce)
    throw unauthorized('Sign-in failed: state, nonce and verifier do not match')
  return { attempt, search: search.replace(/^\??/, '?') }
}
