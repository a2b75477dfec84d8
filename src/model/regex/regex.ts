// Regular expressions in what people configure: whether they compile, and whether they can run in linear
// time.

/** Why `regex` does not compile; undefined when it does. */
export function validateRegex(regex: string): string | undefined {
  try {
    // Named groups and flags as PCRE and Rust write them.
    new RegExp(regex.replaceAll('(?P<', '(?<').replace(/\(\?[imsUx-]+\)/g, ''))
    return undefined
  } catch (error) {
    return (error as SyntaxError).message.replace(/^Invalid regular expression: .*: /s, '')
  }
}

/**
 * True if PCRE refuses `regex` too, as far as that can be told without it.
 * @param reason  RE2's. Its other reasons are limits, or syntax that it lacks.
 */
export function isMalformed(regex: string, reason: string): boolean {
  const ofSyntax = /^(missing|unexpected|trailing|duplicate|invalid (repeat count|character class range))/
  return ofSyntax.test(reason) && validateRegex(regex) !== undefined
}

/** What `regex` uses that linear time rules out. */
export function validateLinearRegex(regex: string): string | undefined {
  const escaped = regex.replace(/\\[^1-9k]/gs, '')
  if (/\(\?<?[=!]/.test(escaped))
    return 'error: look-around, including look-ahead and look-behind, is not supported'
  return /\\[1-9k]/.test(escaped) ? 'error: backreferences are not supported' : undefined
}
