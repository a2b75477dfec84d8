// Identifies the person who runs a command on a node's machine, for the change history. The name is signed
// with the control token, which only that machine's administrators can read, so the holder of an Admin token
// cannot write under another name.
import { createHmac } from 'node:crypto'
import { hostname, userInfo } from 'node:os'
import { sameToken } from './token.ts'

/** Returns a name such as `root on gw-1`. Under sudo, this is the user who called sudo. */
export function localUser(env = process.env): string {
  return `${env.SUDO_USER || userName()} on ${hostname()}`
}

/** Returns a value for a header. */
export function signUser(name: string, token: string): string {
  const encoded = Buffer.from(name).toString('base64url')
  return `${encoded}.${createHmac('sha256', token).update(encoded).digest('base64url')}`
}

/** Returns the name, or undefined if `signed` was not made with this token. */
export function verifyUser(signed: string, token: string): string | undefined {
  const name = Buffer.from(signed.split('.', 1)[0] ?? '', 'base64url').toString()
  return sameToken(signed, signUser(name, token)) ? name : undefined
}

/** In a container, the user may be missing from /etc/passwd. */
function userName(): string {
  try {
    return userInfo().username
  } catch {
    return `user ${process.getuid?.()}`
  }
}
