// Writes a note on whether the load kept the proxies busy. A partly idle proxy pays for waking up, and does
// less work in each system call.

export interface BusyShare {
  readonly traffic: string
  readonly proxy: string
  /** CPU time as an integer percentage of the measured wall time. */
  readonly percent: number
}

/** No proxy reaches 100, since each measurement slice begins and ends with few requests. */
const fullPercent = 90

/** @param base  the proxy to which the multiples refer */
export function busyNote(shares: readonly BusyShare[], base: string): string {
  const low = Map.groupBy(
    shares.filter(({ percent }) => percent < fullPercent),
    ({ proxy }) => proxy,
  )
  const lines = [...low].map(([proxy, rows]) => {
    const list = rows.map(({ traffic, percent }) => `${traffic} (${percent} %)`).join('; ')
    return `The load could not keep ${proxy} fully busy with: ${list}.`
  })
  const verdict = low.has(base)
    ? `Where ${base} was not fully busy, it may look dearer than it is, so the multiples of the others may be too low.`
    : `The load kept ${base} fully busy (${fullPercent} % or more) in every row.`
  return [...lines, verdict].join('\n')
}
