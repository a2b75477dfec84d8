// Declares the retention settings of the configuration change log.
import type { Setting } from '../setting.ts'

export const eventLogSettings = {
  'log.keep_days': {
    type: 'number',
    default: 90,
    unit: 'days',
    fractional: true,
    minimum: 1,
    reload: true,
    help:
      'Number of days to keep changes in the change log, which determines how far back [history and ' +
      'undo](history.md#how-far-back-does-it-reach) can go. Older changes are deleted once every node ' +
      'has applied them.',
  },
  'log.keep_events': {
    type: 'number',
    default: 1_000_000,
    minimum: 1000,
    reload: true,
    help:
      'Number of events to keep in the change log for [history and ' +
      'undo](history.md#how-far-back-does-it-reach). Every changed entity counts as one event, ' +
      'including OAuth tokens and stored sessions, so increase this value if you issue many of them. ' +
      'Older events are deleted once every node has applied them.',
  },
} as const satisfies Record<string, Setting>
