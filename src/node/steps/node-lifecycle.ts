// A node's lifecycle: whether it is starting, serving or stopping, and the effect of a stop in each state.
import { CleanupStack } from '../../base/cleanup-stack.ts'
import { systemClock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { DrainDelay } from '../host/drain-delay.ts'
import { StartInterrupted } from '../host/errors.ts'

/** The ways to stop a node that is serving. */
export interface ShutdownActions {
  shutDown(how: 'stop' | 'quit', defaultTimeoutMs: number): Promise<void>
  /** Gives a `quit` that is under way a deadline. */
  limitQuit(defaultTimeoutMs: number): void
  /** Aborts the requests that a `quit` waits for. */
  abortRequests(): void
}

/** EX_SOFTWARE in sysexits.h: internal error. */
const failedCode = 70
/** Time to leave the cluster after an internal error. */
const failLimitMs = 10_000

export class NodeLifecycle {
  readonly resources = new CleanupStack()
  readonly drainDelay = new DrainDelay(systemClock)
  readonly startedAtMs = systemClock.monotonic()
  /** Undefined until the log is open. */
  logger: Logger | undefined
  /** Set by `troop drain`: the node serves as before, but tells load balancers that it is not ready. */
  isDraining = false
  readonly #stopped = Promise.withResolvers<void>()
  readonly #interrupt = new AbortController()
  readonly #interrupted = Promise.withResolvers<never>()
  #state:
    | { readonly name: 'starting' }
    | { readonly name: 'serving' | 'stopping'; readonly shutdown: ShutdownActions } = {
    name: 'starting',
  }

  constructor() {
    // Either promise can be rejected before a caller awaits it.
    this.#stopped.promise.catch(() => undefined)
    this.#interrupted.promise.catch(() => undefined)
  }

  get state(): 'starting' | 'serving' | 'stopping' {
    return this.#state.name
  }

  /** Rejects if a resource could not be released. */
  get stopped(): Promise<void> {
    return this.#stopped.promise
  }

  /** Aborted by a stop during the start. */
  get interruption(): AbortSignal {
    return this.#interrupt.signal
  }

  /** @throws {StartInterrupted} as soon as a stop is requested, although the step may continue */
  unlessInterrupted<T>(step: Promise<T>): Promise<T> {
    return Promise.race([step, this.#interrupted.promise])
  }

  /** Releases the parts of a start that has failed. */
  async abandon(): Promise<void> {
    await this.resources.release().catch((error) => {
      this.logger?.error('some resources could not be released', { error })
    })
  }

  /** From now on the node is ready. */
  begin(shutdown: ShutdownActions): void {
    this.#state = { name: 'serving', shutdown }
  }

  /** @param defaultTimeoutMs  applies if `stop_timeout` is not set. 0 means no limit. */
  stop(how: 'stop' | 'quit', defaultTimeoutMs = 0): void {
    const state = this.#state
    if (state.name === 'starting') {
      // The rejection comes first, so that it wins against the error of an aborted step.
      this.#interrupted.reject(new StartInterrupted())
      this.#interrupt.abort()
    } else if (state.name === 'serving') {
      this.#state = { ...state, name: 'stopping' }
      state.shutdown.shutDown(how, defaultTimeoutMs).then(this.#stopped.resolve, this.#stopped.reject)
    } else {
      this.drainDelay.end()
      if (how === 'stop') state.shutdown.abortRequests()
      else state.shutdown.limitQuit(defaultTimeoutMs)
    }
  }

  /** Leaves the cluster, then exits even if that fails. A supervisor should start the node again. */
  fail(error: unknown): void {
    this.logger?.scope('node').error('an error that nobody handles ends the node', { error })
    process.exitCode = failedCode
    systemClock.after(failLimitMs, () => process.exit(failedCode))
    this.stop('stop')
  }
}
