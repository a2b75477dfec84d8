// Waits for conditions and events. Each wait has a time limit, reports the last result when it fails, and
// ends with its test.
import { type EventEmitter, once } from 'node:events'
import { inspect } from 'node:util'
import { systemClock } from '../../src/base/clock.ts'

export interface WaitOptions {
  /** Describes the awaited condition in the failure message. Default: the source text of the condition. */
  readonly claim?: string
  /** Resolves when the next check is due, for example at an event. Default: after 5 to 50 ms. */
  readonly pause?: () => Promise<unknown>
  /** Returns what a failure shows in place of the last result. */
  readonly seen?: () => string
}

/** A running process whose last lines explain a failed wait. */
export interface OutputSource {
  readonly pid: number
  readonly output: string
}

/** Share of the timeout of its test or hook that one wait may take. */
const timeoutShare = 1 / 3
/** The limit where mocha sets none, as in a benchmark that waits for a million rows. */
const defaultLimitMs = 3_600_000
const shownLinesMax = 15
/** The members of sockets, streams and processes that a failed wait for an event shows. */
const stateMembers = [
  'readyState',
  'destroyed',
  'bytesRead',
  'readableLength',
  'pid',
  'exitCode',
  'signalCode',
]

export const runningNodes = new Set<OutputSource>()
const openWaits = new Set<AbortController>()
let runner: Mocha.Runner | undefined

/**
 * Takes the limits from mocha's timeouts, and abandons the waits that are open when a test or suite ends.
 * A test that hangs elsewhere gets the last lines of the nodes with mocha's timeout.
 */
export function tieWaitsTo(mochaRunner: Mocha.Runner): void {
  runner = mochaRunner
  const abandon = () => {
    for (const wait of openWaits) wait.abort()
  }
  runner.on('test end', abandon).on('suite end', abandon)
  runner.prependListener('fail', (_test, error) => {
    if (error.code === 'ERR_MOCHA_TIMEOUT') error.message = withNodeOutputs(error.message)
  })
}

/** Waits until `condition` holds. For a comparison use `eventually`, whose failure shows the value. */
export async function until(
  condition: () => boolean | Promise<boolean>,
  options?: WaitOptions,
): Promise<void> {
  await retryUntil(condition, Boolean, { claim: String(condition), ...options })
}

/** Waits until the expectations in `check` hold. Any other error ends the wait at once. */
export async function eventually(check: () => unknown): Promise<void> {
  let failure = 'no result'
  const passes = async () => {
    try {
      await check()
      return true
    } catch (error) {
      if (!(error instanceof Error) || error.name !== 'AssertionError') throw error
      failure = error.message
      return false
    }
  }
  await until(passes, { claim: String(check), seen: () => failure })
}

/**
 * Repeats a request, and returns the first result that `isFinal` accepts. If it is abandoned, it never
 * settles, because a rejection that nobody awaits would fail a later test.
 */
export function retryUntil<T>(
  ask: () => T | Promise<T>,
  isFinal: (result: T) => boolean,
  { claim: description = `${ask}, until ${isFinal}`, pause = growingPause(), seen }: WaitOptions = {},
): Promise<T> {
  let last: { result: T } | undefined
  let isAsking = false

  async function repeat(signal: AbortSignal): Promise<T> {
    for (;;) {
      isAsking = true
      const asked = ask()
      // After a synchronous check the pause begins at once, so that it misses no event.
      last = { result: asked instanceof Promise ? await asked : asked }
      isAsking = false
      if (isFinal(last.result)) return last.result
      signal.throwIfAborted()
      await pause()
      signal.throwIfAborted()
    }
  }

  const wait = new AbortController()
  const describe = () => {
    const result = seen?.() ?? (last ? inspect(last.result, { depth: 4 }) : 'no result')
    return `${description}\nLast seen: ${result}${isAsking ? '\nThe latest check has not returned.' : ''}`
  }
  return Promise.race([expiryOf(wait, describe), repeat(wait.signal)]).finally(() => {
    const isAbandoned = wait.signal.aborted
    return isAbandoned ? new Promise(() => {}) : wait.abort()
  })
}

/** Like `once` of node:events, with a limit. */
export function nextEvent(emitter: EventEmitter | EventTarget, name: string): ReturnType<typeof once> {
  const seen = () => {
    const present = stateMembers.filter((member) => member in emitter)
    return inspect(Object.fromEntries(present.map((member) => [member, Reflect.get(emitter, member)])))
  }
  return inTime(
    once(emitter as EventEmitter, name),
    `the event '${name}' of ${emitter.constructor.name}`,
    seen,
  )
}

/** Gives `promise` a limit. If the wait is abandoned, only the limit ends. */
export function inTime<T>(promise: Promise<T>, description: string, seen?: () => string): Promise<T> {
  const wait = new AbortController()
  const describe = () => (seen ? `${description}\nLast seen: ${seen()}` : description)
  return Promise.race([promise, expiryOf(wait, describe)]).finally(() => wait.abort())
}

export function lastLines(output: string): string {
  return output.trimEnd().split('\n').slice(-shownLinesMax).join('\n')
}

/** Rejects at the limit, unless `wait` is aborted before. The end of the test aborts it. */
function expiryOf(wait: AbortController, describe: () => string): Promise<never> {
  const limitMs = Math.ceil((runner?.currentRunnable?.timeout() ?? 0) * timeoutShare) || defaultLimitMs
  // The stack of an error that is created in the timer lacks the caller.
  const caller = new Error()
  const expiry = Promise.withResolvers<never>()
  const timer = systemClock.after(limitMs, () => {
    const error = new Error(withNodeOutputs(`Waited ${limitMs} ms for ${describe()}`))
    error.stack = `${error}${caller.stack?.slice(caller.name.length)}`
    expiry.reject(error)
  })
  openWaits.add(wait)
  wait.signal.addEventListener('abort', () => {
    timer.cancel()
    openWaits.delete(wait)
  })
  return expiry.promise
}

function withNodeOutputs(message: string): string {
  const outputs = [...runningNodes].map(({ pid, output }) => `Node with pid ${pid}:\n${lastLines(output)}`)
  return [message, ...outputs].join('\n\n')
}

/** Without growing pauses, a condition that sends requests would take a core from the nodes. */
function growingPause(): () => Promise<void> {
  const startMs = systemClock.monotonic()
  return () => systemClock.sleep(Math.min(5 + Math.floor((systemClock.monotonic() - startMs) / 20), 50))
}
