// Finds the credential of a request in its authorization headers.

import type { Row } from '../../../base/json.ts'
import { andThen } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { credentialValues, noteHidden, withhold } from './hidden-credentials.ts'

const names = ['proxy-authorization', 'authorization']

/** Which headers are removed from the request: all, none, or those with a value that passes the test. */
export type Hiding = boolean | ((value: string) => boolean)

/**
 * A credential; null to try the next header; false for a wrong credential, after which no other header is
 * tried.
 */
type Verified = Row | null | false

/**
 * Returns the credential of the first header that proves one; null if none does, undefined without such a
 * header. A repeated header proves none, as the upstream might read another of its values.
 *
 * @param isHidden  removes each header before it is checked, so that no upstream sees it
 * @param verify    returns the credential that a value proves, or null
 * @param at        index of the first header to try
 */
export function findCredential(
  request: PluginRequest,
  isHidden: Hiding,
  verify: (value: string) => Verified | Promise<Verified>,
  at = 0,
): Row | null | undefined | Promise<Row | null> {
  const name = names[at]
  if (name === undefined) return undefined
  const values = credentialValues(request, name)
  if (values.length === 0) return findCredential(request, isHidden, verify, at + 1)
  if (typeof isHidden === 'function' ? values.some(isHidden) : isHidden) {
    request.headers.remove(name)
    // Some clients send the same credential in both headers.
    if (at === 0) withhold(request, 'authorization', (value) => values.includes(value))
  }
  const found = values.length === 1 ? verify(values[0] as string) : null
  return andThen(found, (credential) => {
    if (credential === null) return findCredential(request, isHidden, verify, at + 1) ?? null
    if (!request.headers.has(name)) noteHidden(request, 'header', name)
    return credential || null
  })
}

/** Applies `hide_credentials` to both authorization headers, once another plugin has authenticated. */
export function hideCredentials(request: PluginRequest, isHidden: Hiding): void {
  for (const at of names.keys()) void findCredential(request, isHidden, () => false, at)
}

/** Withholds the values of one scheme, so that basic-auth may accept a password that a directory rejects. */
export function withholdScheme(request: PluginRequest, scheme: string): void {
  const hasScheme = (value: string) => value.trim().split(/\s/, 1)[0]?.toLowerCase() === scheme.toLowerCase()
  for (const name of names) withhold(request, name, hasScheme)
}
