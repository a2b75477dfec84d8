// The authorization code flow with PKCE. Until the issuer has answered, an attempt exists only in a cookie of
// the browser, so anonymous requests write nothing.

import { hash } from 'node:crypto'
import type { PluginHost } from '../../api/host.ts'
import { Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { abortSignalOf } from '../../api/shipped.ts'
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
import type { Origin, SessionStore, Stored } from './session-store.ts'
import type { Settings } from './settings.ts'
import { covers, userInfoWish, wishesOf } from './wishes.ts'

/** An attempt that a browser has come back from. */
export interface Returned extends Origin {
  readonly attempt: SignInAttempt
  readonly target: string
}

/** Bounds the further sessions of a browser, each of which can cost a request a lookup. */
const earlierMax = 4
/**
 * Ends the secret and the state of an attempt that follows a stale one. A browser that refuses cookies gets
 * no third.
 */
const repeatMark = '-again'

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
    const target = pageNear(request, settings)
    return this.#begin(request, settings, { callbackPath: clientUrl(request).path, target, mark: repeatMark })
  }

  async #begin(
    request: PluginRequest,
    settings: Settings,
    { callbackPath, target, mark }: Record<'callbackPath' | 'target' | 'mark', string>,
  ): Promise<Reply> {
    const secret = this.#host.random.hex(32) + mark
    const attempt = attemptOf(secret, settings)
    const url = await new IssuerClient(this.#issuers, settings)
      .signInUrl(attempt, redirectUriOf(request, settings, callbackPath))
      .catch((error) => {
        throw error instanceof GrantRefused ? this.#issuers.away(settings.issuer, error.message) : error
      })
    const cookies = new AttemptCookies(request, settings, attempt.state)
    return redirect(url, cookies.write({ secret, target, wishes: wishesOf(settings) }))
  }

  /**
   * Makes a session of the issuer's code. The redirect takes the code out of the browser's address.
   * @param earlier  the sessions that the browser has already, newest first
   */
  async finish(
    request: PluginRequest,
    settings: Settings,
    { attempt, ...origin }: Returned,
    earlier: readonly Stored[],
  ): Promise<Reply> {
    const search_user_info = settings.search_user_info || Boolean(origin.wishes?.includes(userInfoWish))
    const spent = new AttemptCookies(request, settings, attempt.state).remove()
    const redirectUri = redirectUriOf(request, settings)
    try {
      const grant = await new IssuerClient(
        this.#issuers,
        { ...settings, search_user_info },
        abortSignalOf(request),
      ).redeem(attempt, redirectUri, clientUrl(request).search)
      const kept = earlier
        .filter(({ session }) => this.#issuers.isSameUser(session.grant.idToken, grant.idToken))
        .filter(({ session }) => !isOutgrown(session, origin))
        .slice(0, earlierMax)
      const secret = await this.#store.insert(
        grant,
        { ...origin, state: attempt.state, earlier: kept.map((one) => one.secret) },
        settings,
      )
      // The browser forgets the other sessions, so no logout would end them.
      this.#store.inBackground(this.#store.remove(...earlier.filter((one) => !kept.includes(one))))
      return redirect(landingOf(settings, origin.target), [
        ...spent,
        sessionCookie(request, settings, secret),
      ])
    } catch (error) {
      if (!(error instanceof GrantRefused)) throw error
      this.#failures.add(1, error)
      return { answer: { status: 401, body: { message: 'The sign-in has failed' } }, cookies: spent }
    }
  }
}

/** True if the new session is made with all wishes of the old one, and further ones. */
function isOutgrown(old: Origin, { wishes }: Origin): boolean {
  return covers(wishes, old.wishes) && !covers(old.wishes, wishes)
}

/** Returns the `state` of a request that looks like the issuer's answer to a sign-in. */
export function callbackState({ query }: PluginRequest): string | undefined {
  const [state] = query ? queryValues(query, 'state') : []
  return state && ['code', 'error'].some((name) => queryValues(query, name).length > 0) ? state : undefined
}

/** Returns undefined unless this browser has begun the attempt with this `state`. */
export function returnedFrom(
  request: PluginRequest,
  settings: Settings,
  state: string,
): Returned | undefined {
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
export function pageNear(request: PluginRequest, settings: Settings): string {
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
 * A callback can arrive at any path: without `redirect_uri`, or behind a proxy that changes paths. Only its
 * form then tells the gateway's state from `state=CA`.
 */
export function hasOwnForm(state: string): boolean {
  return /^[\w-]{43}$/.test(isRepeated(state) ? state.slice(0, -repeatMark.length) : state)
}

export function isRepeated(state: string): boolean {
  return state.endsWith(repeatMark)
}

/** Scripts, images and gRPC clients cannot show the issuer's page. */
export function canShowPage(request: PluginRequest): boolean {
  const { headers } = request
  // A navigation that a service worker passes on has the destination `empty`.
  if (headers.get('sec-fetch-mode') === 'navigate') return true
  const destination = headers.get('sec-fetch-dest')
  if (destination) return ['document', 'iframe', 'frame'].includes(destination)
  // Browsers send neither header over plain HTTP, but they ask for HTML when they open a page.
  const isScript =
    headers.get('x-requested-with') === 'XMLHttpRequest' ||
    (headers.get('user-agent')?.startsWith('Mozilla/') &&
      headers.get('accept')?.includes('text/html') === false)
  return !isScript && !isGrpcCall(request)
}

/** The issuer learns the digests, from which the secret and the verifier do not follow. */
function attemptOf(secret: string, settings: Settings): SignInAttempt {
  const digest = (purpose: string) =>
    hash('sha256', JSON.stringify([purpose, secret, settings.issuer, clientIdOf(settings)]), 'base64url')
  return {
    state: digest('state') + (isRepeated(secret) ? repeatMark : ''),
    nonce: digest('nonce'),
    verifier: digest('verifier'),
  }
}

/**
 * Returns the URL in its normal form. Issuers compare texts, and users of 0.3.0 have registered that form.
 */
function redirectUriOf(request: PluginRequest, { redirect_uri }: Settings, callbackPath?: string): string {
  const { scheme, host, path } = clientUrl(request)
  const own = URL.parse(`${scheme}://${host}${path}`)
  if (!own) throw new Refusal(400, 'The request has no valid host')
  const given = (redirect_uri ?? []).map((uri) => new URL(uri, own))
  const fitting = given.find((uri) => uri.host === own.host) ?? given[0]
  return (fitting ?? new URL(own.origin + (callbackPath ?? path))).href
}

/** People have registered these paths with their issuers, which compare them exactly. */
function communityCallbackOf(path: string): string {
  if (path === '/') return '/cb'
  return path.endsWith('/') ? path.slice(0, -1) : `${path}/`
}
