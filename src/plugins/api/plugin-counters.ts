// Counts the open calls, queued records and losses of one worker's plugins, in memory that the main thread
// reads for `GET /metrics`.
import { SharedCounters } from '../../base/threads/shared-counters.ts'

/** metric-families.ts explains each of these. */
export const pluginCounterNames = [
  'callsOpen',
  'callsRefused',
  'uncountedRequests',
  'recordsQueued',
  'recordsDropped',
  'timersRefused',
  'sharedEvictions',
  'unhandledErrors',
] as const

export type PluginCounter = (typeof pluginCounterNames)[number]

export class PluginCounters extends SharedCounters<PluginCounter> {
  constructor(numbers?: Float64Array) {
    super(pluginCounterNames, numbers)
  }

  /** Resets the gauges when a thread exits. Its queued records are lost. */
  resetGauges(): void {
    this.add('recordsDropped', this.get('recordsQueued'))
    this.clear('recordsQueued')
    this.clear('callsOpen')
  }
}
