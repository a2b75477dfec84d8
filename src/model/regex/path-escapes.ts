// Routes see the path of a request in decoded form, so most escapes in their own path patterns never match.

/** @param text  a pattern that is compared with paths */
export function warnOfEscapes(text: string): string | undefined {
  const unmatchable = text.match(/%[\da-f]{2}/gi)?.find((one) => !keptEscapes.test(one))
  if (unmatchable === undefined) return undefined
  const remedy = keptEscapes.test(unmatchable.toUpperCase())
    ? unmatchable.toUpperCase()
    : 'the character itself'
  return `${unmatchable} never matches because paths are compared after decoding: write ${remedy}`
}

/** Reserved characters stay escaped in the paths of requests, in upper case (RFC 3986, 2.2). */
const keptEscapes = /^%(?:2[13-9A-CF]|3[ABDF]|40|5[BD])$/
