// Checks of header fields in configurations.

import type { Json } from '../base/json.ts'
import type { FieldVerdict } from '../tables/define.ts'

/** Trims a secret that arrives in a header, which can't transport white space at its ends (RFC 9110, 5.5). */
export function trimToken(value: Json): FieldVerdict {
  return { value: String(value).trim() }
}

/** Check of the field `header_name`. */
export function checkHeaderName(value: Json): FieldVerdict {
  if (isFieldName(String(value))) return undefined
  return { error: `header_name: not a valid header name: '${value}'` }
}

/** RFC 9110, 5.6.2. */
export function isFieldName(text: string): boolean {
  return /^[!#$%&'*+.^_`|~\w-]+$/.test(text)
}

/** Non-ASCII text is sent as UTF-8 (`headerValue` in identity.ts). */
export function isFieldValue(text: string): boolean {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must not stand in a field
  return !/[\x00-\x08\x0a-\x1f\x7f]/.test(text)
}
