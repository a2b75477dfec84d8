// Header lines that HTTP's grammar forbids, and that nginx accepts. The gateway repairs them on arrival, so
// that routes, plugins and the other side all read the same head.
//
// Invariant: a repaired head is a valid head that its sender could have sent itself, with the same framing.

// biome-ignore lint/suspicious/noControlCharactersInRegex: these are the characters to encode
const controls = /[\x01-\x08\x0b\x0c\x0e-\x1f\x7f]/g

/**
 * Percent-encodes control characters, as some firewalls put them into cookies. NUL, CR and LF stay, and make
 * the message invalid (RFC 9110, 5.5).
 */
export function encodeControls(value: string): string {
  return value.replace(controls, encodeURIComponent)
}

/**
 * True if a line with this invalid name can be dropped safely. Another parser may mistake a name with a space
 * or a control character for a different header. So may a parser that ignores unusual characters or folds
 * their case: the capitals of `ſ` and `ı` are `S` and `I`.
 */
export function isDroppable(name: string): boolean {
  const letters = name.replace(/[^a-z]/gi, '')
  return /^[!-~\x80-\xff]+$/.test(name) && !/^(?:contentlength|trans?ferencodi?ng)$/i.test(letters)
}
