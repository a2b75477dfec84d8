// The headers and the query of a request to explain. They hold credentials, so they stay out of the page's
// URL.
import { signal } from '@preact/signals'
import { type PastedRequest, withoutSecrets } from '../words/curl.ts'

type Typed = Pick<PastedRequest, 'url' | 'headers'>

const typed = signal<Typed>({ url: '', headers: '' })

/** Returns the part of its URL that may stand in a link. */
export function rememberRequest({ url, headers }: Typed): string {
  typed.value = { url, headers }
  return withoutSecrets(url)
}

/**
 * Headers and query count for the request that they were typed for.
 * @param url  of a link
 */
export function recallRequest(url: string): Typed {
  return withoutSecrets(typed.value.url) === url ? typed.value : { url, headers: '' }
}
