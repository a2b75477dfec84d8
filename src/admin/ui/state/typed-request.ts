// The headers and the query of a request to explain. They hold credentials, so they stay out of the page's
// URL.
import { signal } from '@preact/signals'
import { type PastedRequest, withoutSecrets } from '../words/curl.ts'

type Typed = Pick<PastedRequest, 'url' | 'headers'>

const typed = signal<Typed>({ url: '', headers: '' })

/** Stores a request, and returns the part of its URL that is safe to put in a link. */
export function rememberRequest({ url, headers }: Typed): string {
  typed.value = { url, headers }
  return withoutSecrets(url)
}

/**
 * Returns the stored headers and query, but only if they were entered for this URL.
 * @param url  the URL from a link, without secrets
 */
export function recallRequest(url: string): Typed {
  return withoutSecrets(typed.value.url) === url ? typed.value : { url, headers: '' }
}
