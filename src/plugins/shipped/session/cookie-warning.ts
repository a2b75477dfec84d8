// Finds settings with which no browser would ever send the cookie back (RFC 6265bis, 4.1.1, 4.1.3 and 5.7).
import type { JsonObject } from '../../../base/json.ts'

export function attributeWarning(value: string): string | undefined {
  if (/^[\x20-\x3a\x3c-\x7e]*$/.test(value)) return undefined
  return 'a cookie cannot hold this value, so logins fail: use printable ASCII without ";"'
}

export function cookieWarning(config: JsonObject): string | undefined {
  const names = config.remember ? [config.cookie_name, config.remember_cookie_name] : [config.cookie_name]
  const hasPrefix = (prefix: string) => names.some((name) => String(name).toLowerCase().startsWith(prefix))
  const isSecure = config.cookie_secure !== false
  if (config.cookie_same_site === 'None' && !isSecure)
    return 'browsers drop a cookie with cookie_same_site None unless cookie_secure is true'
  if (hasPrefix('__secure-') && !isSecure)
    return 'browsers drop a cookie whose name begins with __Secure- unless cookie_secure is true'
  if (hasPrefix('__host-') && (!isSecure || config.cookie_domain || config.cookie_path !== '/'))
    return 'browsers drop a cookie whose name begins with __Host- unless cookie_secure is true, cookie_path is / and cookie_domain is not set'
  if (new Set(names).size < names.length)
    return 'one cookie overwrites the other: cookie_name and remember_cookie_name must differ'
  return undefined
}
