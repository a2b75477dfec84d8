// A compressed body has different bytes, so it needs a strong ETag of its own (RFC 9110, 8.8.3.3). A weak
// ETag would never match `If-Match`. The tag gets its coding as a suffix, which the service never sees. A
// body that a plugin has changed gets a suffix too.
import type { Headers } from './headers.ts'

/** Apache, Caddy and Jetty join their own suffixes with `-`, so these pass unchanged. */
const suffix = /~(?:gzip|br|zstd)"/g
const changedSuffix = '~changed"'

/** Returns `"a~gzip"` for `"a"`. A weak tag is valid for every coding, and stays as it is. */
export function codedTag(etag: string, coding: string): string {
  return etag.replace(/^"(.*)"$/, `"$1~${coding}"`)
}

/** Returns `"a~changed"` for `"a"`; undefined for a tag without quotes, which cannot have a suffix. */
export function changedTag(etag: string): string | undefined {
  return etag.endsWith('"') ? `${etag.slice(0, -1)}${changedSuffix}` : undefined
}

/**
 * Restores the service's tags in the conditions of a request, on every route, since a write may use a
 * different route than the read did.
 */
export function removeTagSuffixes(headers: Headers): void {
  // The tag of a changed body gets no 304, since the plugin's configuration may have changed since.
  restore(headers, 'if-none-match', (tags) => tags.replace(suffix, '"'))
  // A range of the plain body must not continue a compressed or changed body.
  if (headers.has('range')) return
  restore(headers, 'if-match', (tags) => tags.replace(suffix, '"').replaceAll(changedSuffix, '"'))
}

function restore(headers: Headers, name: string, change: (tags: string) => string): void {
  const tags = headers.all(name).join(', ')
  const restored = change(tags)
  if (restored !== tags) headers.set(name, restored)
}
