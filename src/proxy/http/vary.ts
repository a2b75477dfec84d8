// Adds to `Vary`, which lists for caches the request headers that selected a response (RFC 9110, 12.5.5).
import type { Headers } from './headers.ts'

export function addVary(headers: Headers, name: string): void {
  const names = headers.all('vary').join(', ')
  const listed = names.toLowerCase().split(/[\s,]+/)
  if (!listed.includes('*') && !listed.includes(name.toLowerCase()))
    headers.set('Vary', names ? `${names}, ${name}` : name)
}
