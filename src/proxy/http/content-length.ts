// Reads Content-Length.

/**
 * Returns NaN unless `value` is one decimal number that a double can express exactly: even a list of two
 * equal lengths is rejected, since servers interpret it differently.
 */
export function contentLengthOf(value: string): number {
  let length = value === '' ? Number.NaN : 0
  for (let i = 0; i < value.length; i++) {
    const digit = value.charCodeAt(i) - zero
    length = digit >= 0 && digit <= 9 ? 10 * length + digit : Number.NaN
  }
  return length <= Number.MAX_SAFE_INTEGER ? length : Number.NaN
}

const zero = 0x30
