// Header fields that are wrong once a plugin has changed the body.
import type { Headers } from './headers.ts'

const digests = ['content-md5', 'digest', 'content-digest', 'repr-digest']
/** Validators (RFC 9110, 8.8) would let a client reuse the unchanged body. */
const validators = ['etag', 'last-modified']
const ofOriginal = [...digests, ...validators, 'accept-ranges', 'trailer']

/** The values of these fields, in order; undefined where one is missing. */
export function readContentFields(headers: Headers): readonly (string | undefined)[] {
  return ofOriginal.map((name) => headers.get(name))
}

/**
 * The caller sets Content-Length and Content-Encoding, which depend on the change.
 * @param original  from before the change: a field that has another value by now was set by a plugin, and stays
 */
export function removeContentFields(headers: Headers, original = readContentFields(headers)): void {
  for (const [i, name] of ofOriginal.entries()) {
    if (headers.get(name) === original[i]) headers.remove(name)
  }
}
