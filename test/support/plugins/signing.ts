// Signs requests for hmac-auth.
import { createHmac } from 'node:crypto'

/** Returns an HMAC-SHA-1 in base64. */
export function signatureOf(text: string, secret: string): string {
  return createHmac('sha1', secret).update(text, 'latin1').digest('base64')
}

/** Returns the value of Authorization. `headers` lists the signed headers. */
export function signingHeader(username: string, headers: string, signature: string): string {
  return `hmac username="${username}", algorithm="hmac-sha1", headers="${headers}", signature="${signature}"`
}

/** Returns request headers with a signed date. */
export function signedByDate(
  username: string,
  secret: string,
  at = new Date(),
): { date: string; authorization: string } {
  const date = at.toUTCString()
  return { date, authorization: signingHeader(username, 'date', signatureOf(`date: ${date}`, secret)) }
}
