// Whether a node starts, serves or stops, and the effect of a stop in each of these states.
import { CleanupStack } from '../../base/cleanup-stack.ts'
import { systemClock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { DrainDelay } from '../host/drain-delay.ts'
import { StartInterrupted } from '../host/errors.ts'

/** The ways to end a node that serves. */
export interface Ending {
  shutDown(how: 'stop' | 'quit'): Promise<void>
  /** Cuts the requests that a `quit` waits for. */
  cutRequests(): void
}

/** EX_SOFTWARE in sysexits.h: internal error. */
const failedCode = 70
/** Time to leave the cluster after an internal error. */
const failLimitMs = 10_000

export class NodeLife {
  readonly resources = new CleanupStack()
  readonly drainDelay = new DrainDelay(systemClock)
  readonly startedAtMs = systemClock.monotonic()
  /** Undefined until the log is open. */
  logger: Logger | undefined
  readonly #ended = Promise.withResolvers<void>()
  readonly #interrupt = new AbortController()
  readonly #interrupted = Promise.withResolvers<never>()
  #state: { readonly name: 'starting' } | { readonly name: 'serving' | 'stopping'; readonly ending: Ending } =
    {
      name: 'starting',
    }

  constructor() {
    // Either promise can be rejected before a caller awaits it.
    this.#ended.promise.catch(() => undefined)
    this.#interrupted.promise.catch(() => undefined)
  }

  get state(): 'starting' | 'serving' | 'stopping' {
    return this.#state.name
  }

  /** Rejects if a resource could not be released. */
  get stopped(): Promise<void> {
    return this.#ended.promise
  }

  /** Aborted by a stop during the start. */
  get interruption(): AbortSignal {
    return this.#interrupt.signal
  }

  /** @throws {StartInterrupted} as soon as the node is told to stop, although the step may go on */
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
  begin(ending: Ending): void {
    this.#state = { name: 'serving', ending }
  }

  stop(how: 'stop' | 'quit'): void {
    const state = this.#state
    if (state.name === 'starting') {
      // The rejection comes first, so that it wins against the error of an aborted step.
      this.#interrupted.reject(new StartInterrupted())
      this.#interrupt.abort()
    } else if (state.name === 'serving') {
      this.#state = { ...state, name: 'stopping' }
      state.ending.shutDown(how).then(this.#ended.resolve, this.#ended.reject)
    } else {
      this.drainDelay.end()
      if (how === 'stop') state.ending.cutRequests()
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
