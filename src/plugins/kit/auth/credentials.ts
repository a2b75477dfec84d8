// Decodes the user names and passwords of requests.
import { decodeBytes } from '../../../base/http/header-text.ts'

/** Both are non-empty. */
export interface Pair {
  readonly username: string
  readonly password: string
}

/**
 * Kong finds `Basic` anywhere in the value. Clients rely on that if they repeat the header's name, or send a
 * token in the same line. Other text could hide a second user from the gateway.
 */
const basic =
  /^\s*(?:authorization:\s*|bearer\s+[^\s,]+,\s*)?basic\s*([A-Za-z0-9+/]+=*)(?:,\s*bearer\s+[^\s,]+)?\s*$/i

/** Returns the base64 of the scheme `Basic` in the value of an authorization header. */
export function basicCredentials(value: string): string | undefined {
  return basic.exec(value)?.[1]
}

/**
 * Decodes `name:password`; undefined unless both are there. The name ends at the first colon (RFC 7617, 2).
 * @param encoded  in base64
 */
export function decodePair(encoded: string): Pair | undefined {
  const [username, password] = splitPair(encoded)
  return username && password ? { username, password } : undefined
}

/** As `decodePair`, but a missing part is empty. */
export function splitPair(encoded: string): readonly [username: string, password: string] {
  const text = decodeBytes(Buffer.from(encoded, 'base64'))
  const colon = text.indexOf(':')
  return colon < 0 ? [text, ''] : [text.slice(0, colon), text.slice(colon + 1)]
}

/**
 * `echo name:password | base64` encodes a line feed too. The patterns of kong/plugins/basic-auth/access.lua
 * and ldap-auth/access.lua end before it.
 */
export function withoutLineFeed(password: string): string {
  // A lone line feed stays, since a directory treats an empty password as an anonymous login.
  return password.length > 1 && password.endsWith('\n') ? password.slice(0, -1) : password
}
