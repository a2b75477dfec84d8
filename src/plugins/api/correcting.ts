// Lets an operator replace a caller's counts.
import type { Ask, Counting } from './host.ts'
import type { WindowAsk, WindowCounting } from './shipped.ts'

/**
 * Returns the new counts for the present ones. There is one for each calendar period, shortest first, or for
 * each of `WindowAsk.windows`. A negative result stands for 0.
 */
export type Correction = (used: readonly number[]) => readonly number[]

/** Both methods fail as `Counting.take` does. Other workers follow once they have read the counter. */
export interface Correcting {
  correct(ask: Ask, correction: Correction): void | Promise<void>
  /** The new count of a sliding window belongs entirely to the current window. */
  correctWindows(ask: WindowAsk, correction: Correction): void | Promise<void>
}

/** Every store of a node implements all of these. */
export type CounterStore = Counting & WindowCounting & Correcting
