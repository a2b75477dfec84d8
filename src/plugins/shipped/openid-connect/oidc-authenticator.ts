// The `access` phase of openid-connect. Classifies a request as a logout, a sign-in callback, a caller with a
// session or a token, or an unauthenticated caller.
//
// A session's `wishes` are the scopes and options that its sign-in requested.

import { memoize } from '../../../base/memoize.ts'
import type { NodeHost } from '../../api/node-host.ts'
import { type AccessTools, andThen, Refusal } from '../../api/plugin.ts'
import type { PluginAnswer, PluginRequest } from '../../api/request.ts'
import type { PluginResponse } from '../../api/response.ts'
import { Authenticator, Denial } from '../../kit/auth/authenticator.ts'
import { hasOtherToken } from '../../kit/auth/bearer.ts'
import { removeSpoofedHeaders, sessionClaims } from '../../kit/auth/claim-headers.ts'
import { noteHidden } from '../../kit/auth/hidden-credentials.ts'
import { clientUrl } from '../../kit/client-url.ts'
import { FailureLog } from '../../kit/failure-log.ts'
import { isGrpcCall } from '../../kit/grpc-call.ts'
import { IssuerAway } from '../../kit/openid/errors.ts'
import type { Caller } from '../../kit/openid/issuer-client.ts'
import { Issuers } from '../../kit/openid/issuers.ts'
import { PerRequest } from '../../kit/per-request.ts'
import { AccessTokens, hideToken, tokensOf } from './access-tokens.ts'
import { admit, continueSession } from './admission.ts'
import { applySecrets, type Reply, redirect } from './cookies.ts'
import { Logout } from './logout.ts'
import { Refresher } from './refresher.ts'
import { RejectionLog } from './rejection-log.ts'
import { coversOptions, requestedOptionsOf } from './requested-options.ts'
import { type SessionLookup, SessionStore, type StoredSession } from './session-store.ts'
import { type Settings, uses } from './settings.ts'
import {
  callbackState,
  canShowPage,
  guessOriginalPage,
  isAtRedirectUri,
  isGatewayState,
  isRepeated,
  landingOf,
  returnedFrom,
  SignIn,
} from './sign-in.ts'

type Outcome = undefined | PluginAnswer | Promise<undefined | PluginAnswer>

interface Access {
  readonly request: PluginRequest
  readonly settings: Settings
  readonly tools: AccessTools
}

const noToken = new Denial({ message: 'Unauthorized' })
const unknownCallbackMessage = 'This browser has not begun this sign-in, or it took too long'

const identityHeadersOf = memoize(({ upstream_headers_names, headers }: Settings) => [
  ...(upstream_headers_names ?? []),
  ...headers.map(([name]) => name),
])

export class OidcAuthenticator {
  readonly #authenticator: Authenticator
  readonly #issuers: Issuers
  readonly #tokens: AccessTokens
  readonly #rejections: RejectionLog
  readonly #unknownGroups: FailureLog
  readonly #store: SessionStore
  readonly #refresher: Refresher
  readonly #signIn: SignIn
  readonly #logout: Logout
  readonly #cookies = new PerRequest<readonly string[]>()
  /**
   * The sessions to delete when the response is sent. If `access` removed them and ran again, it would
   * redirect in place of the 403.
   */
  readonly #forbidden = new PerRequest<readonly StoredSession[]>()

  constructor(host: NodeHost) {
    this.#authenticator = new Authenticator({ ...host, scheme: 'Bearer', identifier: 'id' })
    this.#issuers = new Issuers(host)
    this.#tokens = new AccessTokens(this.#issuers, host.clock)
    this.#rejections = new RejectionLog(host)
    this.#unknownGroups = new FailureLog(
      host,
      'callers were refused, since the issuer left their groups out of their tokens',
      (requests) => ({ requests }),
    )
    this.#store = new SessionStore(host)
    this.#refresher = new Refresher(host, this.#store, this.#issuers)
    this.#signIn = new SignIn(host, this.#store, this.#issuers)
    this.#logout = new Logout(host.clock, this.#store, this.#issuers)
  }

  access(request: PluginRequest, settings: Settings, tools: AccessTools): Outcome {
    removeSpoofedHeaders(request.headers, identityHeadersOf(settings))
    const access = { request, settings, tools }
    const secrets = uses(settings, 'session') ? applySecrets(request, settings) : undefined
    if (settings.skips(request)) return undefined
    const decide = () => (secrets ? this.#withSessions(access, secrets) : this.#withoutSession(access))
    const page = settings.unauthorized_redirect_uri?.[0]
    const outcome = page && !isGrpcCall(request) ? redirectingUnauthorized(page, decide) : decide()
    return outcome instanceof Promise ? outcome.catch(rejectIfUnreachable) : outcome
  }

  headers({ headers }: PluginResponse, request: PluginRequest): void {
    for (const cookie of this.#cookies.get(request) ?? []) headers.append('Set-Cookie', cookie)
    const forbidden = this.#forbidden.get(request)
    if (forbidden) this.#store.inBackground(this.#store.remove(...forbidden))
  }

  stop(): void {
    this.#issuers.stop()
    this.#rejections.stop()
  }

  #withSessions(access: Access, secrets: readonly string[]): Outcome {
    const { request, settings, tools } = access
    const { method } = request.incoming
    const path = request.matchedPath ?? clientUrl(request).path
    const findAll = () => this.#store.findAll(secrets, settings, tools.catalog)
    const suffix = settings.backchannel_logout_uri_suffix
    if (suffix !== null && method === 'POST' && path.endsWith(suffix))
      return this.#reply(access, 200, 'it takes a logout token of the issuer', () =>
        this.#logout.byIssuer(request, settings),
      )
    if (settings.isLogout(method, path))
      return this.#reply(access, 302, 'it ends the session', async () =>
        this.#logout.byBrowser(request, settings, await findAll()),
      )
    const state = uses(settings, 'authorization_code') ? callbackState(request) : undefined
    const returned = state && returnedFrom(request, settings, state)
    if (returned)
      return this.#reply(access, 302, 'it finishes a sign-in', async () =>
        this.#signIn.finish(request, settings, returned, await findAll()),
      )
    const found = andThen(
      this.#store.findNewest(secrets, settings, tools.catalog),
      (newest) => newest && this.#choose(access, newest),
    )
    return andThen(found, (stored) => {
      if (state && (state === stored?.session.state || isAtRedirectUri(request, settings)))
        return this.#withStaleCallback(access, state, stored)
      return stored ? this.#withSession(access, stored, findAll) : this.#withoutSession(access)
    })
  }

  /**
   * Returns the browser's session that covers the scopes and options that the route requests, or else its
   * newest session.
   */
  #choose({ settings, tools }: Access, newest: StoredSession): SessionLookup {
    const fits = ({ session }: StoredSession) => coversOptions(session.wishes, requestedOptionsOf(settings))
    const use = (stored: StoredSession) => (tools.explain ? stored : this.#use(stored, settings))
    if (fits(newest) || !newest.session.earlier?.length) return use(newest)
    // Only the newest session links to the earlier sessions, so it must not expire as idle.
    if (!tools.explain) this.#store.extend(newest, settings)
    return this.#store
      .withEarlier(newest, settings, tools.catalog)
      .then((all) => use(all.find(fits) ?? newest))
  }

  /**
   * Only a page navigation can be repeated after another sign-in. Other requests are authorized by the
   * session's existing claims.
   */
  #withSession(access: Access, { session }: StoredSession, findAll: () => Promise<StoredSession[]>): Outcome {
    const { request, settings } = access
    noteHidden(request, 'cookie', settings.session_cookie_name)
    const identify = () => this.#identify(access, session.grant)
    if (request.incoming.method !== 'GET' || !uses(settings, 'authorization_code') || !canShowPage(request))
      return identify()
    if (!coversOptions(session.wishes, requestedOptionsOf(settings))) return this.#beginSignIn(access)
    if (!settings.forbidden_destroy_session || !isOpenedByUser(request) || access.tools.explain)
      return identify()
    return catching(identify, async (error) => {
      if (isRefusal(error, 403)) this.#forbidden.set(request, await findAll())
      throw error
    })
  }

  /**
   * Handles a callback whose sign-in is no longer pending. The Back button causes this, and so does an issuer
   * page that was left open.
   */
  #withStaleCallback(access: Access, state: string, stored?: StoredSession): Outcome {
    const { request, settings } = access
    if (stored) {
      const page = landingOf(settings, stored.session.target ?? guessOriginalPage(request, settings))
      return this.#reply(access, 302, 'the browser has signed in already', async () => redirect(page, []))
    }
    if (isRepeated(state) || !canShowPage(request)) throw new Refusal(401, unknownCallbackMessage)
    return this.#reply(access, 302, 'it begins a stale sign-in again', () =>
      this.#signIn.repeat(request, settings),
    )
  }

  #use(stored: StoredSession, settings: Settings): SessionLookup {
    return andThen(this.#refresher.current(stored, settings), (current) => {
      if (current) this.#store.extend(current, settings)
      return current
    })
  }

  #withoutSession(access: Access): Outcome {
    const { request, settings, tools } = access
    if (continuesSession(access)) return this.#withSessionPlugin(access)
    if (settings.anonymous !== null && request.credential) return undefined
    return andThen(tokensOf(request, settings), ([token, other]): Outcome => {
      if (token === undefined) return this.#withoutToken(access)
      // The service might read another token than the verified one.
      if (
        other !== undefined ||
        (settings.bearer_token_param_type.includes('header') &&
          hasOtherToken(request, 'Authorization', token))
      )
        return this.#rejectToken(access, 'the request has two different tokens')
      if (tools.explain) {
        const reason = this.#tokens.precheck(token, settings)
        if (reason) return this.#rejectToken(access, reason)
        return void tools.explain(`the token is verified with ${settings.issuer}`, 'unknown')
      }
      return andThen(this.#tokens.verify(token, settings, access.request), (result) =>
        typeof result === 'string' ? this.#rejectToken(access, result) : this.#acceptToken(access, result),
      )
    })
  }

  /** The request passes with or without a token, so an unreachable issuer must not reject it. */
  async #withSessionPlugin(access: Access): Promise<PluginAnswer | undefined> {
    const { request, settings, tools } = access
    const [token, other] = tools.explain ? [] : await tokensOf(request, settings)
    const verify = async () => token && !other && this.#tokens.verify(token, settings, request)
    const caller = await verify().catch(() => undefined)
    return this.#identify(access, typeof caller === 'object' ? caller : noToken)
  }

  #acceptToken(access: Access, caller: Caller): Outcome {
    const { request, settings } = access
    if (!settings.hide_credentials) return this.#identify(access, caller)
    return andThen(hideToken(request, settings), () => this.#identify(access, caller))
  }

  #rejectToken(access: Access, reason: string): Outcome {
    const { explain } = access.tools
    if (explain) explain(`the token is refused: ${reason}`)
    else this.#rejections.add(access.settings.issuer, reason)
    const details = { parameter: 'error="invalid_token"', reason }
    return this.#identify(access, new Denial(noToken.body, details))
  }

  #withoutToken(access: Access): Outcome {
    const { request, settings } = access
    if (!uses(settings, 'authorization_code') || !canShowPage(request)) return this.#identify(access, noToken)
    const state = callbackState(request)
    return state && isGatewayState(state) ? this.#withStaleCallback(access, state) : this.#beginSignIn(access)
  }

  #beginSignIn(access: Access): Outcome {
    const { request, settings } = access
    return this.#reply(access, 302, `it redirects to the sign-in at ${settings.issuer}`, () =>
      this.#signIn.begin(request, settings),
    )
  }

  #identify(access: Access, caller: Caller | Denial): Outcome {
    const { request, settings, tools } = access
    if (continuesSession(access))
      return continueSession(request, caller instanceof Denial ? undefined : caller, settings, tools.catalog)
    return this.#authenticator.authenticate(request, settings, tools, () =>
      caller instanceof Denial
        ? caller
        : admit(request, caller, settings, tools.catalog, tools.explain ? undefined : this.#unknownGroups),
    )
  }

  /** `troop explain` gets the expected status and the reason, and nothing is sent or written for it. */
  async #reply(
    { request, settings, tools }: Access,
    status: number,
    reason: string,
    createReply: () => Promise<Reply>,
  ): Promise<PluginAnswer> {
    if (tools.explain) {
      tools.explain(reason)
      return { status }
    }
    // A code or a logout works only once.
    const { answer, cookies } = await tools.once(`reply ${settings.issuer}`, createReply)
    this.#cookies.set(request, cookies)
    return answer
  }
}

/** True if the session plugin has identified the caller, and only the claim headers are left to set. */
function continuesSession({ request, settings }: Access): boolean {
  const passesClaims = settings.anonymous !== null && Boolean(settings.upstream_headers_names?.length)
  return passesClaims && sessionClaims.get(request) !== undefined
}

/**
 * True for a top-level navigation. A 403 for a frame or a prefetched link must not end the session of the
 * surrounding page, which would sign in and load it again. A program that uses a copied cookie could not sign
 * in at all.
 */
function isOpenedByUser({ headers }: PluginRequest): boolean {
  const isWindow = (headers.get('sec-fetch-dest') ?? 'document') === 'document'
  const isPrefetch = ['sec-purpose', 'purpose'].some((name) => headers.get(name)?.includes('prefetch'))
  return isWindow && !isPrefetch && Boolean(headers.get('accept')?.includes('text/html'))
}

async function redirectingUnauthorized(
  page: string,
  decide: () => Outcome,
): Promise<PluginAnswer | undefined> {
  try {
    const answer = await decide()
    if (answer?.status !== 401) return answer
  } catch (error) {
    if (!isRefusal(error, 401)) throw error
  }
  return redirect(page, []).answer
}

/** Stays synchronous as long as `decide` is synchronous and succeeds. */
function catching(decide: () => Outcome, onError: (error: unknown) => Promise<never>): Outcome {
  try {
    const outcome = decide()
    return outcome instanceof Promise ? outcome.catch(onError) : outcome
  } catch (error) {
    return onError(error)
  }
}

function isRefusal(error: unknown, status: number): boolean {
  return error instanceof Refusal && error.answer.status === status
}

function rejectIfUnreachable(error: unknown): never {
  throw error instanceof IssuerAway ? new Refusal(503, 'The identity provider is unavailable') : error
}
