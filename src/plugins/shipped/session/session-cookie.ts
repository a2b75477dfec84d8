// The cookies of a session: `session` ends with the browser, `remember` may outlive it. Each holds a ticket
// (ticket.ts): the encrypted session id and its timestamps.
import { cookieValues } from '../../../base/http/cookie.ts'
import type { Random } from '../../../base/random.ts'
import type { PluginHeaders } from '../../api/request.ts'
import { removeCookies } from '../../kit/auth/hidden-credentials.ts'
import { keyOf, seal, type Ticket, unseal } from './ticket.ts'

/** Seconds; 0 or null: no limit. */
export interface Timeouts {
  readonly idling: number | null
  readonly rolling: number | null
  readonly absolute: number | null
}

export interface CookieOptions {
  readonly secret: string
  readonly audience: string | null
  readonly name: string
  readonly timeouts: Timeouts
  readonly isPersistent: boolean
  readonly path: string | null
  readonly domain: string | null
  readonly sameSite: string | null
  readonly isSecure: boolean
  readonly isHttpOnly: boolean
}

/** The time of the last use is written at most this often, in seconds. */
const touchIntervalSeconds = 60

/** Each cookie of the right name costs a decryption, and clients choose how many they send. */
const triedMax = 8

export class SessionCookie {
  readonly timeouts: Timeouts
  readonly name: string
  /** True for the cookie that outlives the browser. */
  readonly isPersistent: boolean
  readonly #key: Buffer
  readonly #purpose: string
  readonly #attributes: string

  constructor({ secret, audience, name, timeouts, isPersistent, ...attributes }: CookieOptions) {
    this.timeouts = timeouts
    this.name = name
    this.#key = keyOf(secret)
    this.#purpose = `${name} ${audience}`
    this.isPersistent = isPersistent
    const { path, domain, sameSite, isSecure, isHttpOnly } = attributes
    this.#attributes = [
      path && `; Path=${path}`,
      domain && `; Domain=${domain}`,
      sameSite && sameSite !== 'Default' && `; SameSite=${sameSite}`,
      isSecure && '; Secure',
      isHttpOnly && '; HttpOnly',
    ]
      .filter((attribute) => attribute)
      .join('')
  }

  /**
   * Returns the tickets that are genuine, including those that have timed out. It removes their cookies, with
   * which a service could pose as the caller. The service's own cookie of the same name stays.
   */
  take(headers: PluginHeaders): Ticket[] {
    return cookieValues(headers.all('Cookie'), this.name)
      .slice(0, triedMax)
      .flatMap((text) => {
        const ticket = unseal(text, this.#key, this.#purpose)
        if (ticket) removeCookies(headers, (pair) => pair === `${this.name}=${text}`)
        return ticket ?? []
      })
  }

  endsAt(ticket: Ticket): number {
    return Math.min(...Object.values(expiriesOf(ticket, this.timeouts)))
  }

  /**
   * True after three quarters of the rolling timeout. That is rounded down, or a ticket with a short timeout
   * would expire first.
   */
  needsRenewal({ renewedAt }: Ticket, now: number): boolean {
    const { rolling } = this.timeouts
    return Boolean(rolling) && now - renewedAt >= Math.max(1, Math.floor(Number(rolling) * 0.75))
  }

  /** Returns the expiry of a ticket that is used all the time, but not renewed. */
  lastsUntil(ticket: Ticket): number {
    const { rolling, absolute } = expiriesOf(ticket, this.timeouts)
    return Math.min(rolling, absolute)
  }

  /** True if the ticket's time of last use should be updated, which postpones the idle timeout. */
  needsTouch({ usedAt }: Ticket, now: number): boolean {
    const { idling } = this.timeouts
    return Boolean(idling) && now - usedAt > Math.min(touchIntervalSeconds, Number(idling) / 4)
  }

  set(headers: PluginHeaders, ticket: Ticket, now: number, random: Random): void {
    const value = seal(ticket, this.#key, this.#purpose, random)
    const end = this.endsAt(ticket)
    const lifetime =
      this.isPersistent && Number.isFinite(end)
        ? `; Expires=${new Date(end * 1000).toUTCString()}; Max-Age=${end - now}`
        : ''
    headers.append('Set-Cookie', `${this.name}=${value}${this.#attributes}${lifetime}`)
  }

  clear(headers: PluginHeaders): void {
    const past = '; Expires=Thu, 01 Jan 1970 00:00:01 GMT; Max-Age=0'
    headers.append('Set-Cookie', `${this.name}=${this.#attributes}${past}`)
  }
}

/** The moments at which each timeout ends the session. */
export function expiriesOf({ usedAt, renewedAt, madeAt }: Ticket, { idling, rolling, absolute }: Timeouts) {
  const end = (from: number, timeout: number | null) =>
    timeout ? Math.ceil(from + timeout) : Number.POSITIVE_INFINITY
  return { idling: end(usedAt, idling), rolling: end(renewedAt, rolling), absolute: end(madeAt, absolute) }
}
