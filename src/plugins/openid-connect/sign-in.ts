// The authorization code flow with PKCE. Until the issuer has answered, an attempt exists only in a cookie of the browser,
// so anonymous requests write nothing.
import { hash } from 'node:crypto'
import { cookieOf, cookiePairs } from '../../base/cookie.ts'
import { type PluginHost, type PluginRequest, Refusal } from '../../plugin-api/plugin.ts'
import { clientUrl } from '../../plugin-kit/client-url.ts'
import { FailureLog } from '../../plugin-kit/failure-log.ts'
import { queryValues } from '../../plugin-kit/query.ts'
import { attemptCookie, type Reply, redirect, sessionCookie } from './cookies.ts'
import { GrantRefused } from './errors.ts'
import { type Attempt, IssuerClient } from './issuer-client.ts'
import type { Issuers } from './issuers.ts'
import type { SessionStore } from './session-store.ts'
import { clientIdOf, type Settings } from './settings.ts'

/** An attempt that a browser has come back from. */
export interface Returned {
  readonly attempt: Attempt
  /** The path and query that the browser had asked for. */
  readonly target: string
}

/** The time that a user has at the issuer. */
const attemptSeconds = 900
/** Each tab has an attempt of its own. These two bounds keep their cookies within the limits for a request's head. */
const attemptsMax = 5
const targetCharsMax = 1500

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
  async begin(request: PluginRequest, settings: Settings): Promise<Reply> {
    const secret = this.#host.random.hex(32)
    const attempt = attemptOf(secret, settings)
    const url = await new IssuerClient(this.#issuers, settings)
      .signInUrl(attempt, redirectUriOf(request, settings).href)
      .catch((error) => {
        throw error instanceof GrantRefused ? this.#issuers.away(settings.issuer, error.message) : error
      })
    const { path, search } = clientUrl(request)
    const target = [path + search, path].find(({ length }) => length <= targetCharsMax) ?? '/'
    const pair = `${cookieNameOf(settings, attempt.state)}=${secret}.${Buffer.from(target, 'latin1').toString('base64url')}`
    const dropped = attemptNames(request, settings).slice(0, 1 - attemptsMax)
    return redirect(url, [
      ...dropped.map((name) => attemptCookie(request, settings, `${name}=`, 0)),
      attemptCookie(request, settings, pair, attemptSeconds),
    ])
  }

  /** Makes a session of the issuer's code. The redirect takes the code out of the browser's address. */
  async finish(request: PluginRequest, settings: Settings, { attempt, target }: Returned): Promise<Reply> {
    const spent = attemptCookie(request, settings, `${cookieNameOf(settings, attempt.state)}=`, 0)
    const { href } = redirectUriOf(request, settings)
    try {
      const grant = await new IssuerClient(this.#issuers, settings).redeem(
        attempt,
        href,
        clientUrl(request).search,
      )
      const cookie = sessionCookie(request, settings, await this.#store.insert(grant, settings))
      const fixed = settings.login_action === 'redirect' ? settings.login_redirect_uri?.[0] : undefined
      return redirect(fixed ?? target, [spent, cookie])
    } catch (error) {
      if (!(error instanceof GrantRefused)) throw error
      this.#failures.add(1, error)
      return { answer: { status: 401, body: { message: 'The sign-in has failed' } }, cookies: [spent] }
    }
  }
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
  const [secret, encoded = ''] =
    cookieOf(request.headers.all('Cookie'), cookieNameOf(settings, state))?.split('.') ?? []
  const attempt = secret === undefined ? undefined : attemptOf(secret, settings)
  if (attempt?.state !== state) return undefined
  const target = Buffer.from(encoded, 'base64url').toString('latin1')
  // Browsers read `//host` and `/\host` as another host.
  return { attempt, target: /^\/(?![/\\])[\x21-\x7e\x80-\xff]*$/.test(target) ? target : '/' }
}

export function isAtRedirectUri(request: PluginRequest, settings: Settings): boolean {
  return (
    Boolean(settings.redirect_uri?.length) &&
    redirectUriOf(request, settings).pathname === clientUrl(request).path
  )
}

/** Scripts and images cannot show the issuer's page. Clients other than browsers do not send `Sec-Fetch-Dest`. */
export function canShowPage({ headers }: PluginRequest): boolean {
  return ['document', 'iframe', 'frame'].includes(headers.get('sec-fetch-dest') ?? 'document')
}

/** The issuer learns the digests, from which the secret and the verifier do not follow. */
function attemptOf(secret: string, settings: Settings): Attempt {
  const digest = (purpose: string) =>
    hash('sha256', JSON.stringify([purpose, secret, settings.issuer, clientIdOf(settings)]), 'base64url')
  return { state: digest('state'), nonce: digest('nonce'), verifier: digest('verifier') }
}

function redirectUriOf(request: PluginRequest, { redirect_uri }: Settings): URL {
  const { scheme, host, path } = clientUrl(request)
  const own = URL.parse(`${scheme}://${host}${path}`)
  if (!own) throw new Refusal(400, 'The request has no valid host')
  const given = (redirect_uri ?? []).map((uri) => new URL(uri, own))
  return given.find((uri) => uri.host === own.host) ?? given[0] ?? own
}

function cookieNameOf({ session_cookie_name }: Settings, state: string): string {
  return `${session_cookie_name}_signin_${state.slice(0, 8)}`
}

/** Browsers send the oldest cookie first. */
function attemptNames({ headers }: PluginRequest, settings: Settings): string[] {
  const prefix = cookieNameOf(settings, '')
  return cookiePairs(headers.all('Cookie'))
    .map((pair) => pair.split('=', 1)[0] as string)
    .filter((name) => name.startsWith(prefix) && /^[\w-]{8}$/.test(name.slice(prefix.length)))
}
