// Exponential backoff.
import type { Random } from './random.ts'

export interface BackoffOptions {
  readonly initialMs: number
  /** A higher value puts less load on a struggling peer, but detects its recovery later. */
  readonly maxMs: number
}

/**
 * Delay before retry `attempt` (from 0). It doubles from `initialMs` to `maxMs`. A random part of up to half
 * is subtracted, so that nodes don't all retry at the same time.
 */
export function backoffMs(attempt: number, { initialMs, maxMs }: BackoffOptions, random: Random): number {
  const full = Math.min(maxMs, initialMs * 2 ** Math.min(attempt, 30))
  return full * (0.5 + random.fraction() / 2)
}
