// Finds the credential of a request in its authorization headers.
import type { Row } from '../base/json.ts'
import { andThen, type PluginRequest } from './plugin.ts'

const names = ['proxy-authorization', 'authorization']

/** A credential; false for a wrong one that no other header makes up for. */
type Verified = Row | null | false

/**
 * Returns the credential of the first header that proves one; null if none does, undefined without such a header.
 * A repeated header proves none, as the upstream might read another of its values.
 *
 * @param isHidden  removes each header before it is checked, so that no upstream and no log sees it; `if right` leaves
 *                  other headers to later plugins
 * @param verify    returns the credential that a value proves, or null
 * @param at        index of the first header to try
 */
export function findCredential(
  request: PluginRequest,
  isHidden: boolean | 'if right',
  verify: (value: string) => Verified | Promise<Verified>,
  at = 0,
): Row | null | undefined | Promise<Row | null> {
  const name = names[at]
  if (name === undefined) return undefined
  const values = request.headers.all(name)
  if (values.length === 0) return findCredential(request, isHidden, verify, at + 1)
  if (isHidden === true) request.headers.remove(name)
  const found = values.length === 1 ? verify(values[0] as string) : null
  return andThen(found, (credential) => {
    if (credential === false) return null
    if (!credential) return findCredential(request, isHidden, verify, at + 1) ?? null
    if (isHidden === 'if right') request.headers.remove(name)
    return credential
  })
}
