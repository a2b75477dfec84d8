// Stores pending sign-ins (attempts) in cookies. Parallel requests cannot count each other's cookies, so each
// attempt's cookie is small, and long return URLs share a few cookies with fixed names.
import { cookieOf, cookiePairs } from '../../../base/http/cookie.ts'
import type { PluginRequest } from '../../api/request.ts'
import { attemptCookie } from './cookies.ts'
import type { Settings } from './settings.ts'

export interface StoredAttempt {
  readonly secret: string
  /** The path and query that the browser requested. */
  readonly target: string
  /**
   * The scopes and options that the sign-in requested. The cookie carries them because the callback can
   * arrive on another route.
   */
  readonly wishes: readonly string[]
}

/** The time that a user has to sign in at the issuer. */
const attemptSeconds = 900
/** Each tab has an attempt of its own. */
const attemptsMax = 5
/** The longest target in an attempt's own cookie. With this limit, that cookie has about 300 bytes. */
const shortCharsMax = 128
/** The cookies of long targets have 6 KB together at most. */
const longCharsMax = 1500
const longSlots = [1, 2, 3]

/** The cookies of one attempt. The methods that change them return values of `Set-Cookie`. */
export class AttemptCookies {
  readonly #request: PluginRequest
  readonly #settings: Settings
  readonly #prefix: string
  readonly #id: string
  readonly #longNames: readonly string[]

  constructor(request: PluginRequest, settings: Settings, state: string) {
    this.#request = request
    this.#settings = settings
    this.#prefix = `${settings.session_cookie_name}_signin_`
    this.#id = state.slice(0, 8)
    this.#longNames = longSlots.map((slot) => `${this.#prefix}page${slot}`)
  }

  write({ secret, target, wishes }: StoredAttempt): string[] {
    const forms = [target, target.split('?', 1)[0] as string]
    const [short = '/', long = '/'] = [shortCharsMax, longCharsMax].map((charsMax) =>
      forms.find(({ length }) => length <= charsMax),
    )
    const dropped = this.#attemptNames().slice(0, 1 - attemptsMax)
    return [
      ...dropped.map((name) => this.#removal(name)),
      ...(long === short ? [] : [this.#cookie(this.#freeLongName(), [this.#id, encode(long)])]),
      this.#cookie(this.#prefix + this.#id, [secret, encode(short), ...wishes]),
    ]
  }

  /** The target lacks its query if a later attempt has taken the cookie with the long form. */
  read(): StoredAttempt | undefined {
    const [secret, short = '', ...wishes] = this.#partsOf(this.#prefix + this.#id)
    const [long] = this.#ownLongNames().map((name) => this.#partsOf(name)[1])
    return secret === undefined ? undefined : { secret, target: decode(long ?? short), wishes }
  }

  remove(): string[] {
    return [this.#prefix + this.#id, ...this.#ownLongNames()].map((name) => this.#removal(name))
  }

  #ownLongNames(): string[] {
    return this.#longNames.filter((name) => this.#partsOf(name)[0] === this.#id)
  }

  #freeLongName(): string {
    const free = this.#longNames.find((name) => this.#partsOf(name).length === 0)
    return free ?? (this.#longNames[this.#id.charCodeAt(0) % longSlots.length] as string)
  }

  /** Browsers send the oldest cookie first. */
  #attemptNames(): string[] {
    return cookiePairs(this.#request.headers.all('Cookie'))
      .map((pair) => pair.split('=', 1)[0] as string)
      .filter((name) => name.startsWith(this.#prefix) && /^[\w-]{8}$/.test(name.slice(this.#prefix.length)))
  }

  #partsOf(name: string): string[] {
    return cookieOf(this.#request.headers.all('Cookie'), name)?.split('.') ?? []
  }

  #cookie(name: string, parts: readonly string[]): string {
    return attemptCookie(this.#request, this.#settings, `${name}=${parts.join('.')}`, attemptSeconds)
  }

  #removal(name: string): string {
    return attemptCookie(this.#request, this.#settings, `${name}=`, 0)
  }
}

function encode(target: string): string {
  return Buffer.from(target, 'latin1').toString('base64url')
}

function decode(text: string): string {
  return Buffer.from(text, 'base64url').toString('latin1')
}
