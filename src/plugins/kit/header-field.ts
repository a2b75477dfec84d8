// Checks of header fields in configurations.

/** RFC 9110, 5.6.2. */
export function isFieldName(text: string): boolean {
  return /^[!#$%&'*+.^_`|~\w-]+$/.test(text)
}

/** Non-ASCII text is sent as UTF-8 (`headerValue` in identity.ts). */
export function isFieldValue(text: string): boolean {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must not stand in a field
  return !/[\x00-\x08\x0a-\x1f\x7f]/.test(text)
}
