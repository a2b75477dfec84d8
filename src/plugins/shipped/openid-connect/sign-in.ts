// The authorization code flow with PKCE. Until the issuer has responded, an attempt exists only in a cookie
// of the browser, so anonymous requests write nothing.

import { hash } from 'node:crypto'
import type { PluginHost } from '../../api/host.ts'
import { abortSignalOf } from '../../api/internal-request.ts'
import { Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { clientUrl } from '../../kit/client-url.ts'
import { FailureLog } from '../../kit/failure-log.ts'
import { isGrpcCall } from '../../kit/grpc-call.ts'
import { GrantRefused } from '../../kit/openid/errors.ts'
import { IssuerClient, type SignInAttempt } from '../../kit/openid/issuer-client.ts'
import { clientIdOf } from '../../kit/openid/issuer-settings.ts'
import type { Issuers } from '../../kit/openid/issuers.ts'
import { queryValues } from '../../kit/query.ts'
import { AttemptCookies } from './attempt-cookies.ts'
import { type Reply, redirect, sessionCookie } from './cookies.ts'
import { coversOptions, requestedOptionsOf, userInfoOption } from './requested-options.ts'
import type { SessionStore, SignInOrigin, StoredSession } from './session-store.ts'
import type { Settings } from './settings.ts'

/** A sign-in attempt for which the browser has returned from the issuer. */
export interface ReturnedAttempt extends SignInOrigin {
  readonly attempt: SignInAttempt
  readonly target: string
}

/** Limits the earlier sessions that a browser keeps, each of which can add a lookup to a request. */
const earlierMax = 4
/**
 * The suffix on the secret and the state of an attempt that retries a stale attempt. It ensures that a
 * browser that blocks cookies is not redirected a third time.
 */
const retrySuffix = '-again'

export class SignIn {
  readonly #host: PluginHost
  readonly #store: SessionStore
  readonly #issuers: Issuers
  readonly #failures: FailureLog

  constructor(host: PluginHost, store: SessionStore, issuers: Issuers) {
    this.#host = host
    this.#store = store
    this.#issuers = issuers
    this.#failures = new FailureLog(host, 'sign-ins failed', (requests) => ({ requests }))
  }

  /** Sends the browser to the issuer. */
  begin(request: PluginRequest, settings: Settings): Promise<Reply> {
    const { path, search } = clientUrl(request)
    const callbackPath = settings.isCommunity ? communityCallbackOf(path) : path
    return this.#begin(request, settings, { callbackPath, target: path + search, mark: '' })
  }

  /** Sends a browser with a stale callback to the issuer again. */
  repeat(request: PluginRequest, settings: Settings): Promise<Reply> {
    const target = guessOriginalPage(request, settings)
    return this.#begin(request, settings, {
      callbackPath: clientUrl(request).path,
      target,
      mark: retrySuffix,
    })
  }

  async #begin(
    request: PluginRequest,
    settings: Settings,
    { callbackPath, target, mark: suffix }: Record<'callbackPath' | 'target' | 'mark', string>,
  ): Promise<Reply> {
    const secret = this.#host.random.hex(32) + suffix
    const attempt = attemptOf(secret, settings)
    const url = await new IssuerClient(this.#issuers, settings)
      .signInUrl(attempt, redirectUriOf(request, settings, callbackPath))
      .catch((error) => {
        throw error instanceof GrantRefused
          ? this.#issuers.outageError(settings.issuer, error.message)
          : error
      })
    const cookies = new AttemptCookies(request, settings, attempt.state)
    return redirect(url, cookies.write({ secret, target, wishes: requestedOptionsOf(settings) }))
  }

  /**
   * Exchanges the issuer's code for a session. The redirect removes the code from the browser's address bar.
   * @param earlier  the sessions that the browser has already, newest first
   */
  async finish(
    request: PluginRequest,
    settings: Settings,
    { attempt, ...origin }: ReturnedAttempt,
    earlier: readonly StoredSession[],
  ): Promise<Reply> {
    const search_user_info = settings.search_user_info || Boolean(origin.wishes?.includes(userInfoOption))
    const cookieRemovals = new AttemptCookies(request, settings, attempt.state).remove()
    const redirectUri = redirectUriOf(request, settings)
    try {
      const grant = await new IssuerClient(
        this.#issuers,
        { ...settings, search_user_info },
        abortSignalOf(request),
      ).redeem(attempt, redirectUri, clientUrl(request).search)
      const kept = earlier
        .filter(({ session }) => this.#issuers.isSameUser(session.grant.idToken, grant.idToken))
        .filter(({ session }) => !isSuperseded(session, origin))
        .slice(0, earlierMax)
      const secret = await this.#store.insert(
        grant,
        { ...origin, state: attempt.state, earlier: kept.map((one) => one.secret) },
        settings,
      )
      // The browser no longer refers to the other sessions, so no logout would end them.
      this.#store.inBackground(this.#store.remove(...earlier.filter((one) => !kept.includes(one))))
      return redirect(landingOf(settings, origin.target), [
        ...cookieRemovals,
        sessionCookie(request, settings, secret),
      ])
    } catch (error) {
      if (!(error instanceof GrantRefused)) throw error
      this.#failures.add(1, error)
      return { answer: { status: 401, body: { message: 'The sign-in has failed' } }, cookies: cookieRemovals }
    }
  }
}

/** True if the new session requested all scopes and options of the old session, and more. */
function isSuperseded(old: SignInOrigin, { wishes }: SignInOrigin): boolean {
  return coversOptions(wishes, old.wishes) && !coversOptions(old.wishes, wishes)
}

/** Returns the `state` of a request that looks like the issuer's callback after a sign-in. */
export function callbackState({ query }: PluginRequest): string | undefined {
  const [state] = query ? queryValues(query, 'state') : []
  return state && ['code', 'error'].some((name) => queryValues(query, name).length > 0) ? state : undefined
}

/** Returns undefined unless this browser has begun the attempt with this `state`. */
export function returnedFrom(
  request: PluginRequest,
  settings: Settings,
  state: string,
): ReturnedAttempt | undefined {
  const kept = new AttemptCookies(request, settings, state).read()
  const attempt = kept && attemptOf(kept.secret, settings)
  if (!kept || attempt?.state !== state) return undefined
  const { target, wishes } = kept
  return { attempt, target: onThisHost(target), wishes: wishes.length > 0 ? wishes : undefined }
}

/** Browsers read `//host` and `/\host` as another host. */
function onThisHost(target: string): string {
  return /^\/(?![/\\])[\x21-\x7e\x80-\xff]*$/.test(target) ? target : '/'
}

/** Returns where a browser goes after its sign-in. */
export function landingOf({ login_action, login_redirect_uri }: Settings, target: string): string {
  return (login_action === 'redirect' ? login_redirect_uri?.[0] : undefined) ?? target
}

/** Guesses the page that a stale callback belongs to. */
export function guessOriginalPage(request: PluginRequest, settings: Settings): string {
  const { path } = clientUrl(request)
  if (settings.redirect_uri?.length) return onThisHost(path.slice(0, path.lastIndexOf('/') + 1))
  if (!settings.isCommunity) return onThisHost(path)
  return path === '/cb' ? '/' : onThisHost(communityCallbackOf(path))
}

export function isAtRedirectUri(request: PluginRequest, settings: Settings): boolean {
  return (
    Boolean(settings.redirect_uri?.length) &&
    new URL(redirectUriOf(request, settings)).pathname === clientUrl(request).path
  )
}

/**
 * A callback can arrive at any path: without `redirect_uri`, or behind a proxy that changes paths. Only the
 * format then distinguishes the gateway's `state` from an application's parameter, such as `state=CA`.
 */
export function isGatewayState(state: string): boolean {
  return /^[\w-]{43}$/.test(isRepeated(state) ? state.slice(0, -retrySuffix.length) : state)
}

export function isRepeated(state: string): boolean {
  return state.endsWith(retrySuffix)
}

/** Scripts, images and gRPC clients cannot show the issuer's page. */
export function canShowPage(request: PluginRequest): boolean {
  const { headers } = request
  // A navigation that a service worker passes on has the destination `empty`.
  if (headers.get('sec-fetch-mode') === 'navigate') return true
  const destination = headers.get('sec-fetch-dest')
  if (destination) return ['document', 'iframe', 'frame'].includes(destination)
  // Browsers send neither header over plain HTTP, but they accept HTML when they open a page.
  const isScript =
    headers.get('x-requested-with') === 'XMLHttpRequest' ||
    (headers.get('user-agent')?.startsWith('Mozilla/') &&
      headers.get('accept')?.includes('text/html') === false)
  return !isScript && !isGrpcCall(request)
}

/**
 * Derives the attempt's values from the secret. The issuer sees only digests, which reveal neither the secret
 * nor the verifier.
 */
function attemptOf(secret: string, settings: Settings): SignInAttempt {
  const digest = (purpose: string) =>
    hash('sha256', JSON.stringify([purpose, secret, settings.issuer, clientIdOf(settings)]), 'base64url')
  return {
    state: digest('state') + (isRepeated(secret) ? retrySuffix : ''),
    nonce: digest('nonce'),
    verifier: digest('verifier'),
  }
}

/** Returns the URL in its normal form. Issuers compare strings, and users have registered that form. */
function redirectUriOf(request: PluginRequest, { redirect_uri }: Settings, callbackPath?: string): string {
  const { scheme, host, path } = clientUrl(request)
  const requestUrl = URL.parse(`${scheme}://${host}${path}`)
  if (!requestUrl) throw new Refusal(400, 'The request has no valid host')
  const configured = (redirect_uri ?? []).map((uri) => new URL(uri, requestUrl))
  const matching = configured.find((uri) => uri.host === requestUrl.host) ?? configured[0]
  return (matching ?? new URL(requestUrl.origin + (callbackPath ?? path))).href
}

/**
 * Returns the callback path that the community plugin uses. Users have registered these paths with their
 * issuers, which compare them exactly.
 */
function communityCallbackOf(path: string): string {
  if (path === '/') return '/cb'
  return path.endsWith('/') ? path.slice(0, -1) : `${path}/`
}
