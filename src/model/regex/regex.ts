// Checks the regular expressions in a configuration: whether they compile, and whether they can run in linear
// time.

/** Returns why `regex` does not compile; undefined when it does. */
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
 * True if PCRE rejects `regex` too, as far as that can be determined without PCRE.
 * @param reason  RE2's error message. Apart from syntax errors, its reasons are limits, or syntax that it
 *   lacks.
 */
export function isMalformed(regex: string, reason: string): boolean {
  const syntaxErrors = /^(missing|unexpected|trailing|duplicate|invalid (repeat count|character class range))/
  return syntaxErrors.test(reason) && validateRegex(regex) !== undefined
}

/** Returns an error if `regex` uses a feature that cannot run in linear time. */
export function validateLinearRegex(regex: string): string | undefined {
  const escaped = regex.replace(/\\[^1-9k]/gs, '')
  if (/\(\?<?[=!]/.test(escaped))
    return 'error: look-around, including look-ahead and look-behind, is not supported'
  return /\\[1-9k]/.test(escaped) ? 'error: backreferences are not supported' : undefined
}
