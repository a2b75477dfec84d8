// The single admission rule that a worker uses for requests, buffered bodies and plugin calls. Up to the
// limit, every destination (such as an upstream service) is admitted. Beyond it, a reserve is available only
// to destinations that currently hold little. See docs/reference/overload.md.

/** `limit`, `reserve` and all amounts use the same unit, such as requests or bytes. */
export interface Capacity {
  readonly limit: number
  readonly reserve: number
}

/** The reserve is a quarter of the limit, or `reserveMax` if that is less. */
export function capacityOf(limit: number, reserveMax = Number.POSITIVE_INFINITY): Capacity {
  return { limit, reserve: Math.floor(Math.min(limit / 4, reserveMax)) }
}

/**
 * True if a destination may take `amount` more.
 *
 * "Little" is a dynamic threshold (Choudhury and Hahne, 1998). It begins at half the limit, so that a busy
 * destination keeps its load when another one fills the rest. It falls with the square of the free reserve,
 * since a linear decrease would let three or four destinations that hang one after another exhaust the
 * reserve.
 *
 * @param taken  the sum over all destinations
 * @param held   this destination's part of `taken`
 */
export function admits({ limit, reserve }: Capacity, taken: number, held: number, amount = 1): boolean {
  const excess = taken + amount - limit
  if (excess <= 0) return true
  const threshold = (limit / 2) * (1 - excess / reserve) ** 2
  return excess <= reserve && held + amount <= Math.max(1, threshold)
}
