// Protects an HTTP/2 connection against all kinds of frame floods with one budget, instead of a rule for
// each. A peer pays for every frame that moves no request forward, and for every young stream that is reset
// before its response. Useful work and time refill the budget. When it is exhausted, the connection is
// closed.

export const costs = {
  /**
   * PING, WINDOW_UPDATE, PRIORITY, SETTINGS and each value in it, and frames that are unknown or come too
   * late.
   */
  frame: 1,
  /** Each side's resets count. They are cheap, since a service that fails is not the client's fault. */
  reset: 1,
  /** On top of that, if the peer has cancelled the stream or opened one too many (CVE-2023-44487). */
  cancellation: 2,
  /**
   * Empty frames and stream errors, which a well-behaved peer hardly ever sends (CVE-2019-9518,
   * CVE-2025-8671).
   */
  violation: 40,
} as const

/**
 * A stream is young for this long. Older streams are reset by the deadlines of well-behaved clients, and the
 * stream limit bounds their rate.
 */
export const youngStreamMs = 10

/** A browser can cancel 1,000 requests at once, even if it has sent a further frame for each. */
const cancellationsMin = 1000
const pointsPerSecond = 200
const pointsPerRequest = 8

/**
 * gRPC libraries reply to each message with up to two window updates and a ping, by which they estimate
 * bandwidth.
 */
const repliesPerChunk = 3

/** A peer that opens its window in smaller steps than this runs out of budget (CVE-2019-9511). */
const bytesPerReply = 128

/**
 * Replies (WINDOW_UPDATE and PING) arrive a round trip after their data, so their allowance is kept
 * separately from the points. This covers 20,000 messages.
 */
const freeRepliesMax = 65_536

export class Budget {
  readonly #pointsMax: number
  #points: number
  #freeReplies = 0
  #refilledAt: number | undefined

  /** @param streamsMax  all these streams can be reset twice over, as they are when their service fails */
  constructor(streamsMax: number) {
    this.#pointsMax =
      Math.max(cancellationsMin, 2 * streamsMax) * (costs.reset + costs.cancellation + costs.frame)
    this.#points = this.#pointsMax
  }

  get isExhausted(): boolean {
    return this.#points < 0
  }

  spend(points: number): void {
    this.#points -= points
  }

  /** Pays for a WINDOW_UPDATE or a PING. It is free if it can be a reply to data. */
  spendReply(): void {
    if (this.#freeReplies >= 1) this.#freeReplies--
    else this.spend(costs.frame)
  }

  /** @param now  in ms on a monotonic clock */
  refill(now: number): void {
    this.#earn(((now - (this.#refilledAt ?? now)) / 1000) * pointsPerSecond)
    this.#refilledAt = now
  }

  onRequestFinished(): void {
    this.#earn(pointsPerRequest)
  }

  /**
   * @param endsChunk  false if the frame has only a part of a chunk, since the peer's windows determine the
   *   number of frames
   */
  onDataSent(bytes: number, endsChunk: boolean): void {
    const replies = bytes / bytesPerReply + (endsChunk ? repliesPerChunk : 0)
    this.#freeReplies = Math.min(freeRepliesMax, this.#freeReplies + replies)
  }

  #earn(points: number): void {
    this.#points = Math.min(this.#pointsMax, this.#points + points)
  }
}
