// Ends sessions, at the request of a browser (RP-Initiated Logout 1.0) or of the issuer (Back-Channel Logout
// 1.0).

import type { Clock } from '../../../base/clock.ts'
import { isObject, type JsonObject } from '../../../base/json.ts'
import { Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { claimText } from '../../kit/auth/claims.ts'
import { isTime } from '../../kit/auth/token-times.ts'
import { GrantRefused, IssuerAway } from '../../kit/openid/errors.ts'
import { type Grant, IssuerClient } from '../../kit/openid/issuer-client.ts'
import { clientIdOf } from '../../kit/openid/issuer-settings.ts'
import type { Issuers } from '../../kit/openid/issuers.ts'
import { Parameters, queryValues } from '../../kit/query.ts'
import { formOf, validateTimes } from './access-tokens.ts'
import { type Reply, redirect, sessionCookie } from './cookies.ts'
import type { SessionStore, StoredSession } from './session-store.ts'
import type { Settings } from './settings.ts'

const logoutEvent = 'http://schemas.openid.net/event/backchannel-logout'
const done = { status: 200, headers: { 'Cache-Control': 'no-store' } }

export class Logout {
  readonly #clock: Clock
  readonly #store: SessionStore
  readonly #issuers: Issuers

  constructor(clock: Clock, store: SessionStore, issuers: Issuers) {
    this.#clock = clock
    this.#store = store
    this.#issuers = issuers
  }

  /** The browser's sessions end even if the issuer is unreachable. */
  async byBrowser(
    request: PluginRequest,
    settings: Settings,
    sessions: readonly StoredSession[],
  ): Promise<Reply> {
    const grants = sessions.map(({ session }) => session.grant)
    const [grant] = grants
    await this.#store.remove(...sessions)
    if (settings.logout_revoke) await Promise.all(grants.map((one) => this.#revoke(one, settings)))
    // A form on another site arrives without the cookie, and must not be able to delete it.
    const cookies = grant ? [sessionCookie(request, settings, null)] : []
    const next = (await this.#logoutPageUrl(settings, grant)) ?? settings.logout_redirect_uri?.[0]
    return next === undefined ? { answer: done, cookies } : redirect(next, cookies)
  }

  async byIssuer(request: PluginRequest, settings: Settings): Promise<Reply> {
    const [text = ''] = queryValues(await formOf(request), 'logout_token')
    const token = this.#issuers.read(text)
    const isValid =
      token &&
      isLogoutToken(token.claims, settings) &&
      !validateTimes(token.claims, settings, this.#clock.now())
    if (!isValid || !(await this.#issuers.hasSigned(settings, token)))
      throw new Refusal(400, { error: 'invalid_request' })
    const claim = token.claims.sid ? 'sid' : 'sub'
    await this.#store.logOut(
      settings,
      claim,
      String(claimText(token.claims[claim])),
      Number(token.claims.iat),
    )
    return { answer: done, cookies: [] }
  }

  async #revoke({ refreshToken, accessToken }: Grant, settings: Settings): Promise<void> {
    const client = new IssuerClient(this.#issuers, settings)
    const revoke = (token: string) =>
      client.revoke(token).catch((error) => {
        if (error instanceof GrantRefused)
          this.#issuers.outageError(settings.issuer, `revocation: ${error.message}`)
      })
    await Promise.all([refreshToken, accessToken].map((token) => token && revoke(token)))
  }

  async #logoutPageUrl(settings: Settings, grant: Grant | undefined): Promise<string | undefined> {
    const { logoutPage: configured, logout_redirect_uri } = settings
    const page = configured?.url ?? (await this.#endSessionEndpoint(settings))
    if (page === undefined) return undefined
    const parameters = new Parameters(undefined)
    if (!configured) parameters.append('client_id', clientIdOf(settings) as string)
    if (grant && (configured?.getsIdToken ?? true)) parameters.append('id_token_hint', grant.idToken)
    if (logout_redirect_uri?.[0]) parameters.append('post_logout_redirect_uri', logout_redirect_uri[0])
    return parameters.text ? `${page}${page.includes('?') ? '&' : '?'}${parameters.text}` : page
  }

  async #endSessionEndpoint(settings: Settings): Promise<string | undefined> {
    try {
      return URL.parse(String((await this.#issuers.metadata(settings)).end_session_endpoint))?.href
    } catch (error) {
      if (error instanceof IssuerAway) return undefined
      throw error
    }
  }
}

/** The missing nonce and the event distinguish a logout token from an ID token (Back-Channel Logout, 2.6). */
function isLogoutToken({ events, nonce, aud, iat, sid, sub }: JsonObject, settings: Settings): boolean {
  const hasEvent = isObject(events) && isObject(events[logoutEvent])
  const isForClient = [aud].flat<unknown[]>().includes(clientIdOf(settings))
  return hasEvent && isForClient && nonce === undefined && isTime(iat) && Boolean(sid || sub)
}
