// A worker thread as the agent (the main thread) sees it.

import type { HeapInfo } from 'node:v8'
import { Worker } from 'node:worker_threads'
import { type Clock, withTimeout } from '../../base/clock.ts'
import { Histogram } from '../../base/histogram.ts'
import type { WriteLines } from '../../base/logs/line-buffer.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Listener } from '../../base/net/listener.ts'
import { publishVerdict } from '../../base/net/rejected-certificates.ts'
import { threadTimes } from '../../base/os/process.ts'
import { ThreadRpc } from '../../base/threads/thread-rpc.ts'
import type { AgentCatalog } from '../../catalog/agent-catalog.ts'
import { AgentLink, openLink } from '../../catalog/worker-link.ts'
import type { RowWriter } from '../../datastore/rows/row-writer.ts'
import type { NodePermits } from '../../limits/concurrency/node-permits.ts'
import type { CountBatch } from '../../plugins/kit/limits/batch.ts'
import {
  type PluginActivity,
  PluginActivityTracker,
  pluginActivityBytes,
} from '../../proxy/pipeline/plugin-activity-tracker.ts'
import { ProxyCounters } from '../../proxy/stats/proxy-counters.ts'
import { semiSpaceMb } from '../../settings/memory-plan.ts'
import { WorkerFailed } from '../host/errors.ts'
import type { AgentMethods, PluginFailure } from './agent-client.ts'
import { loopDelayBoundsMs } from './loop-delay.ts'
import { stackOf } from './stack.ts'
import type { ThreadSample, WatchedThread } from './watchdog.ts'
import type { ProxySetup, WorkerMethods, WorkerSetup } from './worker-protocol.ts'

export interface WorkerThreadOptions {
  readonly catalog: AgentCatalog
  readonly setup: Omit<WorkerSetup, 'catalog' | 'pluginActivity'>
  readonly permits: NodePermits
  readonly countBatch: CountBatch
  readonly invalidate: AgentMethods['invalidate']
  readonly rowWriter: RowWriter
  readonly writeLines: WriteLines
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * Loading plugins and a first snapshot of 100,000 APIs takes seconds on a busy machine. Among a hundred nodes
 * that start on two cores, even listening can take over ten seconds.
 */
const prepareLimitMs = 60_000
/**
 * V8 handles interrupts only while JavaScript runs, so a thread that takes longer is blocked in native code.
 */
const interruptLimitMs = 1000
/** A profile begins with a list of all compiled code, which takes over a second on a busy machine. */
const profileStartLimitMs = 3000
/** Enough for tens of samples. */
const profileMs = 50

export class WorkerThread implements WatchedThread {
  /** Resolves when the thread has exited, with the error that caused it if there was one. */
  readonly ended: Promise<unknown>
  readonly rpc: ThreadRpc<WorkerMethods>
  readonly pluginFailures = new Map<string, PluginFailure>()
  readonly #clock: Clock
  readonly #thread: Worker
  readonly #link: AgentLink
  readonly #prepared: Promise<string | undefined>
  readonly #loopDelay: Histogram
  readonly #counters: ProxyCounters
  readonly #pluginActivity: PluginActivityTracker
  /** The thread's name in the operating system, see base/os/process.ts. */
  #name: string | undefined
  #isListening = false
  #mayHaveRequests = false

  constructor({
    catalog,
    setup,
    permits,
    countBatch,
    invalidate,
    rowWriter,
    writeLines,
    clock,
    logger,
  }: WorkerThreadOptions) {
    this.#clock = clock
    const { agent, worker } = openLink()
    const pluginActivity = new SharedArrayBuffer(pluginActivityBytes)
    this.#pluginActivity = new PluginActivityTracker(pluginActivity)
    this.#loopDelay = new Histogram(loopDelayBoundsMs, new Float64Array(setup.stats.loopDelay))
    this.#counters = new ProxyCounters(new Float64Array(setup.stats.proxy))
    // The file is .ts in a checkout and .js in the package, like this one.
    const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
    this.#thread = new Worker(new URL(`./worker.${extension}`, import.meta.url), {
      workerData: { ...setup, catalog: worker, pluginActivity } satisfies WorkerSetup,
      transferList: [worker.port, setup.balancing.port],
      name: 'troop worker',
      // V8 counts three semi-spaces for a young generation, and `--max-semi-space-size` overrules this.
      resourceLimits: { maxYoungGenerationSizeMb: 3 * semiSpaceMb() },
    })
    const { threadId } = this.#thread
    const ownPermits = permits.connect((replies) => this.rpc.notify('onPermitReplies', replies))
    const methods: AgentMethods = {
      ...rowWriter,
      count: (requests, id) =>
        countBatch(requests, (failures) => this.rpc.notify('onCountLate', id, failures)),
      reportFault: (key, failure) =>
        failure ? this.pluginFailures.set(key, failure) : this.pluginFailures.delete(key),
      reportCertificate: publishVerdict,
      orderPermits: ownPermits.order,
      invalidate,
      writeLines,
      log: ({ level, scope, message, fields }) =>
        logger.scope(scope)[level](message, { ...fields, thread: threadId }),
    }
    this.#link = new AgentLink({ end: agent, catalog, logger, onLost: () => void this.#thread.terminate() })
    this.rpc = new ThreadRpc(
      this.#thread,
      methods,
      ({ message, hint }) => new WorkerFailed(message, { hint }),
    )
    this.ended = this.#waitForExit()
    // The thread's permits are released only at its exit, since only that closes its upstream requests.
    void this.ended.then(ownPermits.close)
    this.#prepared = this.rpc.call('prepare')
    // A rejection before `prepare` is called must not end the process.
    this.#prepared.catch(() => undefined)
  }

  /**
   * Resolves once the worker can serve requests.
   * @throws {WorkerFailed}
   */
  async prepare(): Promise<void> {
    this.#name = await this.withLimit(this.#prepared, prepareLimitMs, 'get ready')
  }

  /**
   * Listens, and returns the bound addresses.
   * @throws {WorkerFailed}
   */
  async open(listen: readonly Listener[]): Promise<readonly Listener[]> {
    this.#mayHaveRequests = true
    const bound = await this.withLimit(this.rpc.call('open', listen), prepareLimitMs, 'listen')
    this.#isListening = true
    return bound
  }

  /**
   * Keeps the previous setup if it fails.
   * @throws {WorkerFailed}
   */
  async reload(proxy: ProxySetup): Promise<void> {
    await this.withLimit(this.rpc.call('reload', proxy), prepareLimitMs, 'reload')
  }

  /** Resolves once all requests have finished; with `abort`, they get only a short grace period. */
  async close(abort: boolean): Promise<void> {
    await this.rpc.call('close', abort)
  }

  /** @throws {WorkerFailed} */
  heap(): Promise<HeapInfo> {
    return this.withLimit(this.#thread.getHeapStatistics(), interruptLimitMs, 'tell its heap')
  }

  /** False until `open` is called. */
  get mayHaveRequests(): boolean {
    return this.#mayHaveRequests
  }

  /** False while it loads, which may block it for long. */
  get isListening(): boolean {
    return this.#isListening
  }

  sample(): ThreadSample {
    const counters = this.#counters
    const served = counters.get('accepted') + counters.get('requests') + counters.latency('request').count
    return {
      beats: this.#loopDelay.count + served,
      times: this.#name === undefined ? undefined : threadTimes(this.#name),
    }
  }

  /** The running plugin, or the last one. */
  get pluginActivity(): PluginActivity | undefined {
    return this.#pluginActivity.read()
  }

  /** The functions that it executes; undefined if it has exited or blocks outside of JavaScript. */
  async stack(): Promise<readonly string[] | undefined> {
    try {
      const profile = await this.withLimit(
        this.#thread.startCpuProfile(),
        profileStartLimitMs,
        'show its stack',
      )
      await this.#clock.sleep(profileMs)
      return stackOf(await this.withLimit(profile.stop(), interruptLimitMs, 'show its stack'))
    } catch {
      return undefined
    }
  }

  /** Resolves when the thread has exited: a call outside of JavaScript has to return first. */
  async terminate(): Promise<void> {
    this.#link.close()
    await this.#thread.terminate()
  }

  /** @throws {WorkerFailed} if `result` takes longer than `limitMs` */
  withLimit<T>(result: Promise<T>, limitMs: number, action: string): Promise<T> {
    const error = () => new WorkerFailed(`a worker thread did not ${action} within ${limitMs / 1000} s`)
    return withTimeout(this.#clock, limitMs, result, error)
  }

  #waitForExit(): Promise<unknown> {
    return new Promise((resolve) => {
      let cause: unknown
      this.#thread.once('error', (error) => {
        cause = error
      })
      this.#thread.once('exit', (code) => {
        this.#link.close()
        this.rpc.abort(new WorkerFailed(`a worker thread exited with code ${code}`, { cause }))
        resolve(cause)
      })
    })
  }
}
