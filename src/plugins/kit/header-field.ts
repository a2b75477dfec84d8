// Checks of header fields in configurations, and the list of headers that allow only one value.
import type { PluginHeaders } from '../api/request.ts'

/** RFC 9110, 5.6.2. */
export function isFieldName(text: string): boolean {
  return /^[!#$%&'*+.^_`|~\w-]+$/.test(text)
}

/** Non-ASCII text is sent as UTF-8 (`headerValue` in identity.ts). */
export function isFieldValue(text: string): boolean {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must not stand in a field
  return !/[\x00-\x08\x0a-\x1f\x7f]/.test(text)
}

/** nginx keeps one line of these fields when a plugin adds another, and receivers would not agree on two. */
const singleValued = {
  request:
    /^(?:authorization|content-type|user-agent|referer|range|accept-encoding|via|x-real-ip|if-(?:(?:un)?modified-since|(?:none-)?match|range))$/i,
  response:
    /^(?:server|date|location|refresh|last-modified|expires|etag|accept-ranges|content-(?:type|encoding|range))$/i,
}

export type Message = keyof typeof singleValued

/** True if a value that a plugin adds replaces the others. */
export function hasOneValue(message: Message, name: string): boolean {
  return singleValued[message].test(name)
}

export function addLine(headers: PluginHeaders, message: Message, name: string, value: string): void {
  if (hasOneValue(message, name)) headers.set(name, value)
  else headers.append(name, value)
}
