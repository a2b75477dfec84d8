// The headers of a request to explain. They hold credentials, so they stay out of the page's URL.
import { signal } from '@preact/signals'
import type { PastedRequest } from '../words/curl.ts'

const typed = signal({ url: '', headers: '' })

export function rememberHeaders({ url, headers }: PastedRequest): void {
  typed.value = { url, headers }
}

/** Headers count for the request that they were typed for. */
export function headersFor(url: string): string {
  return typed.value.url === url ? typed.value.headers : ''
}
