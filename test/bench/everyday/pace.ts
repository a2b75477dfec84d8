// The timing of a load that sends requests at a fixed rate.
import { systemRandom } from '../../../src/base/random.ts'

/**
 * A load sleeps this long when no request is due, which leaves most of the core to others. Node's timers are
 * too coarse for that.
 */
export const napMs = 0.05

/** Returns the time until the next request. Independent clients make exponentially distributed gaps. */
export function gapMs(requestsPerS: number): number {
  return (-Math.log(1 - systemRandom.fraction()) * 1000) / requestsPerS
}
