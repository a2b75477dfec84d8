// Compares text without regard to case, one UTF-16 code unit at a time, so that lengths and offsets stay the
// same. Java's `equalsIgnoreCase` does it this way, and thereby also equates `ı` with `i` and `ſ` with `s`.

export function foldCase(text: string): string {
  return text.replace(/[A-Z\u0080-\uffff]/g, (char) => String.fromCharCode(foldCode(char.charCodeAt(0))))
}

export function foldCode(code: number): number {
  if (code < 0x80) return code >= 0x41 && code <= 0x5a ? code + 0x20 : code
  const upper = String.fromCharCode(code).toUpperCase()
  return upper.length === 1 ? upper.toLowerCase().charCodeAt(0) : code
}

/** Like `startsWithInAnyCase`, but also true if `path` only lacks the final slash of `prefix`. */
export function nearlyStartsWith(path: string, prefix: string): boolean {
  const lacksSlash = prefix.length === path.length + 1 && prefix.endsWith('/')
  return lacksSlash ? startsWithInAnyCase(prefix, path) : startsWithInAnyCase(path, prefix)
}

export function startsWithInAnyCase(text: string, prefix: string): boolean {
  if (text.length < prefix.length) return false
  // The prefixes that are compared with one text tend to differ at their ends.
  for (let i = prefix.length - 1; i >= 0; i--)
    if (foldCode(text.charCodeAt(i)) !== foldCode(prefix.charCodeAt(i))) return false
  return true
}
