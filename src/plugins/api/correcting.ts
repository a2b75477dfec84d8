// Lets an operator replace a caller's rate limit counts.
import type { Ask, Counting } from './host.ts'
import type { WindowCounting, WindowRequest } from './shipped.ts'

/**
 * Returns the new counts given the current ones. There is one count for each calendar period, shortest first,
 * or for each of `WindowRequest.windows`. A negative result stands for 0.
 */
export type Correction = (used: readonly number[]) => readonly number[]

/**
 * Both methods fail as `Counting.take` does. Other workers see the change once they have read the counter.
 */
export interface Correcting {
  correct(request: Ask, correction: Correction): void | Promise<void>
  /** The new count of a sliding window belongs entirely to the current window. */
  correctWindows(request: WindowRequest, correction: Correction): void | Promise<void>
}

/** Every store of a node implements all of these. */
export type CounterStore = Counting & WindowCounting & Correcting
