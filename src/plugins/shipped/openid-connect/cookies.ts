// The cookie of a session, and the cookies of pending sign-ins. Each holds a random secret, and no
// token.
import { cookieValues } from '../../../base/http/cookie.ts'
import type { PluginAnswer, PluginRequest } from '../../api/request.ts'
import { removeCookies } from '../../kit/auth/hidden-credentials.ts'
import { clientUrl } from '../../kit/client-url.ts'
import type { Settings } from './settings.ts'

/** A plugin's response has one value per header, so its cookies are set separately in the `headers` phase. */
export interface Reply {
  readonly answer: PluginAnswer
  readonly cookies: readonly string[]
}

/**
 * Distinguishes the gateway's cookie from a cookie with the same name that the service or the session plugin
 * has set.
 */
const valuePrefix = 'oidc.'

/** Each cookie costs a lookup, and clients choose how many they send. */
const triedMax = 3

export function redirect(location: string, cookies: readonly string[]): Reply {
  return { answer: { status: 302, headers: { Location: location, 'Cache-Control': 'no-store' } }, cookies }
}

/**
 * Returns the secrets of the request's sessions, and removes their cookies, which the service must not get.
 */
export function applySecrets({ headers }: PluginRequest, { session_cookie_name: name }: Settings): string[] {
  const values = cookieValues(headers.all('Cookie'), name).filter((value) => value.startsWith(valuePrefix))
  if (values.length > 0) removeCookies(headers, (pair) => pair.startsWith(`${name}=${valuePrefix}`))
  return values.slice(0, triedMax).map((value) => value.slice(valuePrefix.length))
}

/** @param secret  null deletes the cookie */
export function sessionCookie(request: PluginRequest, settings: Settings, secret: string | null): string {
  const { session_cookie_name: name, session_cookie_same_site: sameSite } = settings
  const pair = secret === null ? `${name}=; Max-Age=0` : `${name}=${valuePrefix}${secret}`
  const domain = settings.session_cookie_domain ? `; Domain=${settings.session_cookie_domain}` : ''
  return (
    pair + domain + attributesOf(request, settings) + (sameSite === 'Default' ? '' : `; SameSite=${sameSite}`)
  )
}

/** The browser comes back from another site, so `Strict` would withhold this cookie. */
export function attemptCookie(
  request: PluginRequest,
  settings: Settings,
  pair: string,
  maxAgeSeconds: number,
): string {
  const sameSite = settings.session_cookie_same_site === 'None' ? 'None' : 'Lax'
  return `${pair}; Max-Age=${maxAgeSeconds}${attributesOf(request, settings)}; SameSite=${sameSite}`
}

function attributesOf(request: PluginRequest, { session_cookie_secure, redirect_uri }: Settings): string {
  // Behind a load balancer that is not trusted, only the configuration shows that browsers use HTTPS.
  const isHttps =
    clientUrl(request).scheme === 'https' ||
    (redirect_uri?.[0] && redirect_uri.every((uri) => uri.startsWith('https:')))
  return `; Path=/; HttpOnly${(session_cookie_secure ?? isHttps) ? '; Secure' : ''}`
}
