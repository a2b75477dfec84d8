// Header fields that are wrong once the body is changed or compressed.
import { changedTag, codedTag } from './coded-tags.ts'
import { Headers } from './headers.ts'

const digests = ['content-md5', 'digest', 'content-digest', 'repr-digest']
/** Validators (RFC 9110, 8.8) would let a client reuse the unchanged body. */
const validators = ['etag', 'last-modified']
const originalBodyFields = [...digests, ...validators, 'accept-ranges', 'trailer']

/** The values of these fields, in order; undefined where one is missing. */
export function readContentFields(headers: Headers): readonly (string | undefined)[] {
  return originalBodyFields.map((name) => headers.get(name))
}

/**
 * The caller sets Content-Length and Content-Encoding, which depend on the change.
 * @param original  the values from before the change: a field that now has a different value was set by a
 *   plugin, and stays
 */
export function removeContentFields(headers: Headers, original = readContentFields(headers)): void {
  for (const [i, name] of originalBodyFields.entries()) {
    if (headers.get(name) === original[i]) headers.remove(name)
  }
}

/** As `removeContentFields`, but leaves the client a tag for `If-Match`. */
export function describeChanged(headers: Headers, original?: readonly (string | undefined)[]): void {
  const tag = changedTag(headers.get('etag') ?? '')
  removeContentFields(headers, original)
  if (tag && !headers.has('etag')) headers.set('ETag', tag)
}

export function describeCompressed(headers: Headers, coding: string): void {
  for (const name of digests) headers.remove(name)
  headers.remove('content-length')
  headers.remove('accept-ranges')
  const etag = headers.get('etag')
  if (etag) headers.set('ETag', codedTag(etag, coding))
  headers.append('Content-Encoding', coding)
}

/** @param trailers  alternating names and values */
export function withoutDigests(trailers: readonly string[]): readonly string[] {
  if (trailers.length === 0) return trailers
  const fields = Headers.read(trailers)
  for (const name of digests) fields.remove(name)
  return fields.raw()
}
