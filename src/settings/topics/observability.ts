// Declares the settings for metrics, log output and access logs.
import type { Setting } from '../setting.ts'

export const observabilitySettings = {
  'metrics.apis_max': {
    type: 'number',
    default: 200,
    minimum: 0,
    maximum: 10_000,
    help:
      'How many routes have their own metrics, and likewise services and APIs. The oldest are chosen, and ' +
      'the rest are summed as `other`. Each one with traffic adds about 30 series.',
  },
  log_level: {
    type: 'text',
    default: 'info',
    choices: ['debug', 'info', 'warn', 'error'],
    synonyms: { notice: 'info', crit: 'error', alert: 'error', emerg: 'error' },
    reload: true,
    help:
      'Minimum severity to log, which you can [change temporarily](admin-api.md#the-log-level). `debug` ' +
      "logs every event in the change log. Kong's `notice` means `info`, and `crit`, `alert` and `emerg` " +
      'mean `error`.',
  },
  log_output: {
    type: 'output',
    defaultText: 'standard output in the foreground; otherwise `logs/troop.log` in `working_dir`',
    help: "Where to write the node's own log: a file path, `/dev/stdout`, `/dev/stderr` or `off`.",
  },
  'proxy.access_log': {
    type: 'output',
    default: 'off',
    help:
      "Where to write the proxy's [access log](access-log.md), which has one line per request: a file " +
      'path, `/dev/stdout`, `/dev/stderr` or `off`.',
  },
  admin_access_log: {
    type: 'output',
    default: 'off',
    help: 'Where to write the access log for the Admin APIs. Accepts the same values as `proxy.access_log`.',
  },
  access_log_format: {
    type: 'text',
    default: 'combined',
    choices: ['combined', 'json'],
    help: "Format of both access logs: nginx's `combined`, or JSON lines, which add the route and timings.",
  },
} as const satisfies Record<string, Setting>
