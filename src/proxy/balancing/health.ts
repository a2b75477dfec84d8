// The health of an address as one 32-bit word, which all threads update by compare-and-swap. It holds the
// status (up or down), and the counters that lead to the next status change. Kong's four states ("mostly
// healthy", …) give the same results.

/** What a probe or a request shows: a success, or one of three kinds of failure. */
export type Report = 'success' | 'http' | 'tcp' | 'timeout'

/** How many consecutive reports of each kind change the health status. With the limit 0, they never do. */
export type ReportLimits = Readonly<Record<Report, number>>

/** The rules that classify responses as healthy or unhealthy. */
export interface Checks {
  readonly limits: ReportLimits
  readonly healthyStatuses: readonly number[]
  readonly unhealthyStatuses: readonly number[]
}

/** A report of a failure, with a human-readable reason, such as `status 503`. */
export interface Failure {
  readonly report: Exclude<Report, 'success'>
  readonly reason: string
}

export const success = { report: 'success' } as const

export type Outcome = typeof success | Failure

/** Returns undefined for a status in neither list. */
export function outcomeOf(
  status: number,
  { healthyStatuses, unhealthyStatuses }: Checks,
): Outcome | undefined {
  if (healthyStatuses.includes(status)) return success
  return unhealthyStatuses.includes(status) ? statusFailure(status) : undefined
}

/**
 * True for a good response. A status in neither list is good unless it is a 5xx: any client can
 * cause a 404.
 */
export function isServed(status: number, outcome: Outcome | undefined): boolean {
  return outcome ? outcome === success : status < 500
}

export function statusFailure(status: number): Failure {
  return { report: 'http', reason: `status ${status}` }
}

/** While `down`, bits 1 to 8 count successes. Else three counters of 8 bits each count failures. */
const down = 1
/** The address was removed, or has weight 0. */
const removed = 1 << 30
/**
 * The address is down, and a trial request may bring it back (trial-schedule.ts). Each status change clears
 * this bit.
 */
const onTrial = 1 << 29
const counterShifts = { success: 1, http: 1, tcp: 9, timeout: 17 } as const
const countMask = 0xff

/**
 * Returns the word after one report.
 * @param limit  0 to 255
 */
export function applyReport(word: number, report: Report, limit: number): number {
  if (limit === 0 && (report !== 'success' || isDown(word))) return word
  const kept = word & removed
  const shift = counterShifts[report]
  const isCounted = isDown(word) === (report === 'success')
  // A success resets the consecutive failures, and a failure resets the consecutive successes.
  if (!isCounted) return kept | (word & (down | onTrial))
  const count = ((word >>> shift) & countMask) + 1
  if (count >= limit) return kept | (isDown(word) ? 0 : down)
  return word + (1 << shift)
}

export function isDown(word: number): boolean {
  return (word & down) !== 0
}

export function isRemoved(word: number): boolean {
  return (word & removed) !== 0
}

/** True if the address takes requests. */
export function isAvailable(word: number): boolean {
  return (word & (down | removed)) === 0
}

/** Returns the word with the given health status, and counters of 0. */
export function withHealth(word: number, isHealthy: boolean): number {
  return (word & removed) | (isHealthy ? 0 : down)
}

/** True if the address takes trial requests, and no others. */
export function isOnTrial(word: number): boolean {
  return (word & (onTrial | removed)) === onTrial
}

/** An address that is up gets no trials. */
export function withTrials(word: number, hasTrials: boolean): number {
  return hasTrials && isDown(word) ? word | onTrial : word & ~onTrial
}

export function withPresence(word: number, isPresent: boolean): number {
  return isPresent ? word & ~removed : word | removed
}
