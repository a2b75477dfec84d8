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
      'How far back [history and undo](history.md#how-far-back-does-it-reach) can go. Older changes are ' +
      'deleted once every node has applied them.',
  },
  'log.keep_events': {
    type: 'number',
    default: 1_000_000,
    minimum: 1000,
    reload: true,
    help:
      'Like `log.keep_days`, as a number of events. Every changed entity is one event, including OAuth ' +
      'tokens and stored sessions, so raise it if you issue many.',
  },
} as const satisfies Record<string, Setting>
