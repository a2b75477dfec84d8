// A compressed body has other bytes, so it needs a strong ETag of its own (RFC 9110, 8.8.3.3). A weak one
// would never fit `If-Match`. The tag gets its coding as a suffix, which the service never sees.
import type { Headers } from './headers.ts'

/** Apache, Caddy and Jetty join their own suffixes by `-`, so these pass unchanged. */
const suffix = /~(?:gzip|br|zstd)"/g

/** Returns `"a~gzip"` for `"a"`. A weak tag holds for every coding, and stays as it is. */
export function codedTag(etag: string, coding: string): string {
  return etag.replace(/^"(.*)"$/, `"$1~${coding}"`)
}

/** Restores the service's tags in the conditions of a request, on any route: a write may have its own. */
export function removeTagSuffixes(headers: Headers): void {
  // A range of the plain body must not continue a compressed one.
  for (const name of headers.has('range') ? ['if-none-match'] : ['if-none-match', 'if-match']) {
    const tags = headers.all(name).join(', ')
    const restored = tags.replace(suffix, '"')
    if (restored !== tags) headers.set(name, restored)
  }
}
