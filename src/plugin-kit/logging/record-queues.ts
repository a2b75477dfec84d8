// What logging plugins share: configuration fields, and the queues of one worker.
import { isPort, parseHost } from '../../base/address.ts'
import type { Clock } from '../../base/clock.ts'
import type { Json, JsonObject } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import type { LogRecord, Phases, PluginHost } from '../../plugin-api/plugin.ts'
import type { FieldVerdict, TableField, TableFields } from '../../tables/define.ts'
import { RecordQueue, type RecordSender } from './record-queue.ts'

export const hostField = {
  type: 'string',
  check: (value) => ({ value: receiverHost(value) }),
  warn: (value) => warnOfHost(value, 'port'),
  help: 'name or address of the receiver',
} as const satisfies TableField

export const portField = {
  type: 'number',
  check: checkPort,
  help: 'port of the receiver',
} as const satisfies TableField

export const timeoutField = {
  type: 'number',
  default: 10_000,
  help: 'time limit of each step, in milliseconds',
} as const satisfies TableField

export const connectionFields = {
  timeout: timeoutField,
  keepalive: {
    type: 'number',
    default: 60_000,
    help: 'time until an idle connection is closed, in milliseconds',
  },
} as const satisfies TableFields

export interface ConnectionTimes {
  readonly timeoutMs: number
  readonly keepaliveMs: number
}

/** Null stands for the default. */
export function connectionTimes({ timeout, keepalive }: JsonObject): ConnectionTimes {
  return {
    timeoutMs: boundedMs(timeout ?? timeoutField.default),
    keepaliveMs: boundedMs(keepalive ?? connectionFields.keepalive.default),
  }
}

/** Without blanks and the brackets of an IPv6 address. */
export function receiverHost(value: Json | undefined): string {
  return parseHost(String(value)) ?? String(value)
}

/** Clamps to the range of a timer: 0 to 24 days. */
export function boundedMs(ms: Json | undefined): number {
  return Math.min(Math.max(Number(ms), 0), 2 ** 31 - 1)
}

/** @param portField  named in the warning */
export function warnOfHost(value: Json, portField: string): string | undefined {
  if (parseHost(String(value)) !== undefined) return undefined
  return `expected a name or an address alone, got '${value}'; the port goes into ${portField}`
}

function checkPort(value: Json): FieldVerdict {
  const port = Number(value)
  if (isPort(port)) return undefined
  return { error: `port must be a whole number from 1 to 65535, got ${port}` }
}

/** Idle queues are closed when a new one opens, as configurations change. */
const forgottenAfterMs = 60_000

/**
 * Returns the phases of a plugin that sends the records of requests to a receiver.
 *
 * @param optionsOf  options of the sender; configurations with equal ones share a queue
 * @param textsOf    what is sent for a record; default: its JSON
 */
export function sendRecords<Config extends object, Options extends object>(
  host: PluginHost,
  optionsOf: (config: Config) => Options,
  open: (options: Options & { readonly clock: Clock }) => RecordSender,
  textsOf: (record: LogRecord, config: NoInfer<Config>) => string | readonly string[] = (record) =>
    JSON.stringify(record),
): Phases<Config> {
  const queues = new Map<string, RecordQueue>()
  const keyOf = memoize((config: Config) => JSON.stringify(optionsOf(config)))
  const openFor = (config: Config) => {
    for (const [key, queue] of queues) {
      if (queue.idleMs < forgottenAfterMs) continue
      queues.delete(key)
      void queue.close()
    }
    const queue = new RecordQueue(open({ ...optionsOf(config), clock: host.clock }), host)
    queues.set(keyOf(config), queue)
    return queue
  }
  return {
    log(record, config) {
      const queue = queues.get(keyOf(config)) ?? openFor(config)
      const texts = textsOf(record, config)
      if (typeof texts === 'string') queue.append(texts)
      else queue.append(...texts)
    },
    async stop() {
      await Promise.all([...queues.values()].map((queue) => queue.close()))
    },
  }
}
