// Normalizes a request path to the form that routes are matched against, and encodes it again for a request
// line.

/**
 * Matches everything that may need normalizing: percent-escapes, non-ASCII bytes, empty segments, and
 * segments that start with a dot.
 */
const needsNormalizing = /[%\u0080-\uffff]|\/[/.]/

/**
 * Characters that are literal only while they are percent-encoded (RFC 3986, 2.2, plus `%`), so they are
 * never decoded.
 */
const reserved = "!*'();:@&=+$,/?%#[]"

/**
 * Decodes `path` once, resolves `.` and `..`, and merges slashes, in this order. Escapes of reserved
 * characters stay, in upper case, and so do those of bytes that are not UTF-8.
 *
 * @param path  as sent, each byte one character, without query; starts with `/`
 * @returns     undefined for a path that must be rejected: a bad escape, an escaped NUL, or `..` above the
 *   root
 */
export function normalizePath(path: string): string | undefined {
  if (!needsNormalizing.test(path)) return path
  const text = decode(path)
  return text === undefined ? undefined : withoutDots(text)
}

function decode(path: string): string | undefined {
  if (/%(?![0-9a-f]{2})|%00/i.test(path)) return undefined
  return path
    .replace(/%[0-9a-f]{2}/gi, (triplet) => {
      const char = String.fromCharCode(Number.parseInt(triplet.slice(1), 16))
      return char > '\x7f' || reserved.includes(char) ? triplet.toUpperCase() : char
    })
    .replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`)
    .replace(multibyte, (escapes) => {
      try {
        return decodeURIComponent(escapes)
      } catch {
        return escapes
      }
    })
}

/** One character of UTF-8 (RFC 3629), or a sequence of the same shape that fails to decode. */
const multibyte = /%[CD].(?:%[89AB].)|%E.(?:%[89AB].){2}|%F.(?:%[89AB].){3}/g

function withoutDots(path: string): string | undefined {
  const segments = path.split('/')
  const last = segments.at(-1)
  const kept: string[] = []
  for (const segment of segments) {
    if (segment === '' || segment === '.') continue
    if (segment !== '..') kept.push(segment)
    else if (kept.pop() === undefined) return undefined
  }
  const hasTrailingSlash = last === '' || last === '.' || last === '..'
  return `/${kept.join('/')}${hasTrailingSlash && kept.length > 0 ? '/' : ''}`
}

/** Percent-encodes the characters that are not allowed in a request line. Existing escapes are kept. */
export function encodePath(path: string): string {
  return plain.test(path) ? path : path.replace(unsafe, encodeURIComponent)
}

const plain = /^[\w\-.~%!#$&'()*+,/:;=?@[\]]*$/
const unsafe = /[^\w\-.~%!#$&'()*+,/:;=?@[\]]+/g
