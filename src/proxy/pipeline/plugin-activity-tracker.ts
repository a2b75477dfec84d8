// Records which plugin a worker runs, and for which request, in memory that another thread reads when the
// worker hangs. A record costs three numbers and, once per request, a few short strings: a fraction of a
// microsecond.

import type { Row } from '../../base/json.ts'
import type { NamedRow, Unchecked } from '../../model/entity-rows.ts'
import type { Phases } from '../../plugins/api/plugin.ts'
import type { PluginRequest } from '../../plugins/api/request.ts'
import type { ShippedPhases } from '../../plugins/api/shipped.ts'

const phases = ['open', 'certificate', 'access', 'headers', 'log', 'stop', 'preread', 'rewrite'] as const
export type Phase = (typeof phases)[number]

export interface PluginActivity {
  readonly plugin: string
  readonly phase: Phase
  /** The id of the matched API or route. Undefined for a phase that has none. */
  readonly api: string | undefined
  /**
   * Method and path without the query, which can contain secrets. For a certificate, `TLS` and the server
   * name.
   */
  readonly request: string | undefined
  /**
   * False once the plugin has returned. It was then the last one that ran, and can continue asynchronously.
   */
  readonly isRunning: boolean
}

type AllPhases = { readonly [Name in keyof Required<ShippedPhases>]: ShippedPhases[Name] }

/** Describes the request or connection that a phase runs for. The same `identity` means the same request. */
interface Subject {
  readonly identity: object
  readonly api?: Unchecked<NamedRow> | null | undefined
  readonly method?: string
  readonly target?: string
}

/** Gives the index of each number in the shared memory. For a string, the number is its length. */
const numbers = { isRunning: 0, phase: 1, plugin: 2, api: 3, request: 4 } as const
const stringsOffset = Object.keys(numbers).length * Int32Array.BYTES_PER_ELEMENT
/** Longer strings are truncated. */
const stringBytesMax = 256
const stringOffsets = {
  plugin: stringsOffset,
  api: stringsOffset + stringBytesMax,
  request: stringsOffset + 2 * stringBytesMax,
} as const

export const pluginActivityBytes = stringsOffset + 3 * stringBytesMax

export class PluginActivityTracker {
  readonly #numbers: Int32Array
  readonly #bytes: Buffer
  /** These fields cache what was written last, so that an unchanged string is not written again. */
  #plugin = ''
  #api = ''
  #identity: object | undefined

  /**
   * @param buffer  written by one thread. A reader can see a torn record, partly old and partly new, while it
   *   is being written.
   */
  constructor(buffer: SharedArrayBuffer = new SharedArrayBuffer(pluginActivityBytes)) {
    this.#numbers = new Int32Array(buffer, 0, Object.keys(numbers).length)
    this.#bytes = Buffer.from(buffer)
  }

  /** Calls `open` and returns its phases, each recorded while it runs. */
  track(plugin: string, open: () => ShippedPhases): Phases {
    const untracked = this.#run(plugin, 'open', { identity: open }, open)
    const { rewrite, access, headers, log, logs, certificate, stop, preread } = untracked
    // All plugins get an object with the same members, which V8 reads faster than several shapes.
    return {
      rewrite:
        rewrite &&
        ((request, config, tools) =>
          this.#run(plugin, 'rewrite', subjectOfRequest(request), () =>
            rewrite.call(untracked, request, config, tools),
          )),
      // These run for every request, so they create no objects or closures.
      access:
        access &&
        ((request, config, tools) => {
          this.#enterRequest(plugin, 'access', request)
          try {
            return access.call(untracked, request, config, tools)
          } finally {
            this.#leave()
          }
        }),
      headers:
        headers &&
        ((response, config, request) => {
          this.#enterRequest(plugin, 'headers', request)
          try {
            return headers.call(untracked, response, config, request)
          } finally {
            this.#leave()
          }
        }),
      log:
        log &&
        ((record, config, request, times) => {
          this.#enter(plugin, 'log', subjectOfRecord(record))
          try {
            return log.call(untracked, record, config, request, times)
          } finally {
            this.#leave()
          }
        }),
      logs: logs?.bind(untracked),
      noteVariant: untracked.noteVariant,
      start: untracked.start,
      prepare: untracked.prepare,
      callerUsage: untracked.callerUsage?.bind(untracked),
      certificate:
        certificate &&
        ((name, config, tools) =>
          this.#run(plugin, 'certificate', { identity: tools, method: 'TLS', target: name }, () =>
            certificate.call(untracked, name, config, tools),
          )),
      preread:
        preread &&
        ((connection, config) =>
          this.#run(plugin, 'preread', { identity: connection, api: connection.route }, () =>
            preread.call(untracked, connection, config),
          )),
      stop: stop && (() => this.#run(plugin, 'stop', { identity: stop }, () => stop.call(untracked))),
    } satisfies AllPhases as Phases
  }

  /** Returns undefined if no plugin has run yet. */
  read(): PluginActivity | undefined {
    const plugin = this.#read('plugin')
    if (plugin === undefined) return undefined
    return {
      plugin,
      phase: phases[this.#numbers[numbers.phase] as number] as Phase,
      api: this.#read('api'),
      request: this.#read('request'),
      isRunning: this.#numbers[numbers.isRunning] === 1,
    }
  }

  /** Releases the last request, which refers to the configurations of its plugins. */
  forgetRequest(): void {
    this.#identity = undefined
  }

  #run<T>(plugin: string, phase: Phase, subject: Subject, run: () => T): T {
    this.#enter(plugin, phase, subject)
    try {
      return run()
    } finally {
      this.#leave()
    }
  }

  /** Records the start of a phase. It assumes nothing about `request`, which plugins may have changed. */
  #enterRequest(plugin: string, phase: Phase, request: PluginRequest): void {
    if (request === this.#identity && plugin === this.#plugin) this.#recordPhase(phase)
    else this.#enter(plugin, phase, subjectOfRequest(request))
  }

  #leave(): void {
    this.#numbers[numbers.isRunning] = 0
  }

  #enter(plugin: string, phase: Phase, { identity, api, method, target }: Subject): void {
    if (plugin !== this.#plugin) this.#numbers[numbers.plugin] = this.#write(stringOffsets.plugin, 0, plugin)
    if (identity !== this.#identity) {
      const id = String(api?.id ?? '')
      if (id !== this.#api) this.#numbers[numbers.api] = this.#write(stringOffsets.api, 0, id)
      this.#api = id
      this.#numbers[numbers.request] = method === undefined ? 0 : this.#writeRequest(method, target)
    }
    this.#plugin = plugin
    this.#identity = identity
    this.#recordPhase(phase)
  }

  #recordPhase(phase: Phase): void {
    this.#numbers[numbers.phase] = phases.indexOf(phase)
    this.#numbers[numbers.isRunning] = 1
  }

  #writeRequest(method: string, target: string | undefined): number {
    const length = this.#write(stringOffsets.request, 0, method)
    return this.#write(stringOffsets.request, this.#write(stringOffsets.request, length, ' '), pathOf(target))
  }

  /**
   * Appends to the string at `at`, and returns its new length. For short values, a loop is quicker than
   * `Buffer.write`.
   */
  #write(at: number, length: number, value: string): number {
    const bytes = this.#bytes
    const added = Math.min(value.length, stringBytesMax - length)
    for (let i = 0; i < added; i++) bytes[at + length + i] = value.charCodeAt(i)
    return length + added
  }

  #read(field: keyof typeof stringOffsets): string | undefined {
    const at = stringOffsets[field]
    const value = this.#bytes.toString('latin1', at, at + (this.#numbers[numbers[field]] as number))
    return value === '' ? undefined : value
  }
}

function subjectOfRequest(request: PluginRequest): Subject {
  const { api, incoming } = request
  return { identity: request, api, method: incoming?.method, target: incoming?.target }
}

function subjectOfRecord(record: Parameters<NonNullable<Phases['log']>>[0]): Subject {
  if (!record.request) return { identity: record, api: record.route as Row }
  const { method, uri } = record.request as { method: string; uri: string }
  return { identity: record, api: record.api as Row, method, target: uri }
}

function pathOf(target = ''): string {
  const end = target.indexOf('?')
  return end < 0 ? target : target.slice(0, end)
}
