// Decides which groups of a full store must evict entries.

/**
 * Returns the bytes that each group must free so that the total is `neededBytes`. The groups that are
 * furthest above their allotted size are evicted from first, until they are level with the next.
 * @param excessBytes  by group, its usage minus its allotted size
 */
export function planEviction<Group>(
  excessBytes: ReadonlyMap<Group, number>,
  neededBytes: number,
): Map<Group, number> {
  let sum = 0
  let level = Number.POSITIVE_INFINITY
  for (const [index, excess] of [...excessBytes.values()].sort((a, b) => b - a).entries()) {
    if (index > 0 && excess <= level) break
    sum += excess
    level = (sum - neededBytes) / (index + 1)
  }
  return new Map([...excessBytes].map(([group, excess]) => [group, excess - Math.max(0, level)]))
}
