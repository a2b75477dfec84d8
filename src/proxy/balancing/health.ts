// The health of an address as one word, which all threads change by compare-and-swap: its verdict, and the
// counters that lead to the next one. Kong's four states ("mostly healthy", …) give the same verdicts.

/** What a probe or a request shows: a success, or one of three kinds of failure. */
export type Report = 'success' | 'http' | 'tcp' | 'timeout'

/** How many reports of each kind change the verdict. Reports with the limit 0 are ignored. */
export type ReportLimits = Readonly<Record<Report, number>>

/** How responses are judged. */
export interface Checks {
  readonly limits: ReportLimits
  readonly healthyStatuses: readonly number[]
  readonly unhealthyStatuses: readonly number[]
}

/** A report of a failure, with a text for people, such as `status 503`. */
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
 * True for a good response. A status in neither list is good unless it is a server's error: any client can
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
const gone = 1 << 30
/**
 * The address is down, and a trial request may bring it back (trial-schedule.ts). Each verdict clears this
 * bit.
 */
const onTrial = 1 << 29
const places = { success: 1, http: 1, tcp: 9, timeout: 17 } as const
const countMask = 0xff

/** @param limit  0 to 255 */
export function step(word: number, report: Report, limit: number): number {
  if (limit === 0) return word
  const kept = word & gone
  const place = places[report]
  const isCounted = isDown(word) === (report === 'success')
  // A success ends a row of failures, and the other way round.
  if (!isCounted) return kept | (word & (down | onTrial))
  const count = ((word >>> place) & countMask) + 1
  if (count >= limit) return kept | (isDown(word) ? 0 : down)
  return word + (1 << place)
}

export function isDown(word: number): boolean {
  return (word & down) !== 0
}

export function isGone(word: number): boolean {
  return (word & gone) !== 0
}

/** True if the address takes requests. */
export function isAvailable(word: number): boolean {
  return (word & (down | gone)) === 0
}

/** Returns the counters as one number. */
export function countsOf(word: number): number {
  return word & ~(down | gone | onTrial)
}

/** Returns the word with another verdict, and counters of 0. */
export function withVerdict(word: number, isHealthy: boolean): number {
  return (word & gone) | (isHealthy ? 0 : down)
}

/** True if the address takes trial requests, and no others. */
export function isOnTrial(word: number): boolean {
  return (word & (onTrial | gone)) === onTrial
}

/** An address that is up gets no trials. */
export function withTrials(word: number, hasTrials: boolean): number {
  return hasTrials && isDown(word) ? word | onTrial : word & ~onTrial
}

export function withPresence(word: number, isPresent: boolean): number {
  return isPresent ? word & ~gone : word | gone
}
