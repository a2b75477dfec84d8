// The work that one plugin's Lua does outside of requests, in one worker. Each plugin has bounds of its own,
// so that a logger whose receiver hangs does not delay the timers of a guard.
import { type Timer, waitAtMost } from '../../../base/clock.ts'
import { memoize } from '../../../base/memoize.ts'
import type { NodeHost } from '../../api/shipped.ts'
import { FailureLog } from '../../kit/failure-log.ts'
import { PdkContext, type ThreadServices } from '../pdk/context.ts'
import { LuaFault } from '../runtime/errors.ts'
import { liveShareMax } from '../runtime/runtime.ts'
import type { HostValue, LuaRef, LuaValue } from '../runtime/values.ts'
import type { Warmup } from './warmup.ts'

/** So many timers with a log record each take about a third of Lua's default memory. */
const timersMax = 4096
/** This is the default of nginx. Further timers that are due wait for a place. */
const runningMax = 256
/** A plugin with this many timers gets no more for its requests while Lua's memory is short. */
const backlogMax = 16
/** At a stop, the queues stay open this long for the entries of the last timers. */
const lastEntriesMs = 1000
/** After that, the timers get as much time as a queue has for its flush. */
const lastTimersMs = 5000

const dropped = 'they were dropped because Lua ran out of memory'

export const exiting = 'process exiting'

/** What the timers of an installed plugin need of it. */
export interface Life {
  /** Called before each timer. */
  update(runtime: PdkContext['runtime']): void
  /** Called when the thread has replaced its runtime. */
  wake(): void
}

/** A function of Lua with the rights of the code that has passed it. It does not keep the request alive. */
export interface Callback extends Pick<PdkContext, 'thread' | 'owner' | 'runtime' | 'pluginId'> {
  readonly fn: LuaRef
  /** True for work that grows with the traffic. It is dropped before Lua has to start again. */
  readonly isOfRequest: boolean
  readonly warmup?: Warmup | undefined
}

interface LuaTimer {
  readonly callback: Callback
  readonly delayMs: number
  readonly repeats: boolean
  isPremature?: boolean
}

export class Background {
  readonly host: NodeHost
  readonly life: Life | undefined
  /** The function that flushes the plugin's queues, once it has any. */
  closeQueues: (() => Promise<unknown>) | undefined
  #stage: 'open' | 'exiting' | 'ended' = 'open'
  readonly #sleeping = new Map<LuaTimer, Timer>()
  readonly #due: LuaTimer[] = []
  /** The timers of requests that have not begun, and the calls for requests that have. */
  readonly #backlog = new Set<LuaTimer | PdkContext>()
  #running = 0
  #onIdle: (() => void) | undefined
  readonly #failures: FailureLog

  constructor(host: NodeHost, life: Life | undefined) {
    this.host = host
    this.life = life
    this.#failures = new FailureLog(host, 'timers of Lua failed', (failed) => ({ failed }))
  }

  get isExiting(): boolean {
    return this.#stage !== 'open'
  }

  get pendingCount(): number {
    return this.#sleeping.size + this.#due.length
  }

  get runningCount(): number {
    return this.#running
  }

  get backlogCount(): number {
    return this.#backlog.size
  }

  /** True if further work for requests could fill the memory of other plugins. */
  isCrowded({ runtime, isOfRequest }: Callback): boolean {
    const count = Math.max(this.pendingCount + this.#running, this.#backlog.size)
    return isOfRequest && count > 1 && runtime.isShort(count < backlogMax ? liveShareMax : undefined)
  }

  /** Drops the work for requests. */
  shed(): void {
    for (const work of this.#backlog)
      if (work instanceof PdkContext) work.runtime.abandon(work, new Error(dropped))
      else work.callback.fn.release()
    this.#backlog.clear()
  }

  /** @returns the reason, in the words of nginx, if the timer is refused */
  addTimer(timer: LuaTimer): string | undefined {
    if (this.#stage === 'ended' || (this.isExiting && timer.delayMs > 0)) return exiting
    if (this.pendingCount + this.#running >= timersMax || this.isCrowded(timer.callback)) {
      this.host.pluginCounters?.add('timersRefused')
      return 'too many pending timers'
    }
    if (timer.callback.isOfRequest) this.#backlog.add(timer)
    timer.callback.warmup?.add(timer.callback)
    this.#schedule(timer, timer.delayMs)
    return undefined
  }

  /** Calls Lua in the phase `timer`, with the bounds of any other call. */
  async call(callback: Callback, argument: HostValue): Promise<LuaValue[]> {
    const { thread, owner, runtime, pluginId, fn, isOfRequest, warmup } = callback
    const isOver = () => this.#stage === 'ended' || runtime.broken
    if (isOver()) throw new Error(exiting)
    this.life?.update(runtime)
    const context = new PdkContext(thread, owner, 'timer', undefined, runtime)
    context.pluginId = pluginId
    context.warmup = warmup
    context.timer = {
      isOver,
      tables: new Map(),
      leaveWarmup: (how) => warmup?.remove(callback, how),
      onCall: (target, result) => warmup?.onCall(callback, target, result),
    }
    if (isOfRequest) this.#backlog.add(context)
    try {
      return await context.call(fn, [argument])
    } catch (error) {
      if (!this.isExiting) context.timer.leaveWarmup('failure')
      throw error
    } finally {
      this.#backlog.delete(context)
      context.timer.leaveWarmup()
      for (const table of context.timer.tables.values()) table.release()
    }
  }

  /** Runs the pending timers at once. Open requests can still use queues, and timers without a delay. */
  retire(): void {
    if (this.isExiting) return
    this.#stage = 'exiting'
    for (const [timer, alarm] of this.#sleeping) {
      alarm.cancel()
      this.#schedule(timer, 0)
    }
  }

  /** Waits for the last timers, and flushes the queues. */
  async stop(): Promise<void> {
    this.retire()
    await this.#waitForTimers(lastEntriesMs)
    await Promise.all([this.closeQueues?.(), this.#waitForTimers(lastTimersMs)])
    this.#stage = 'ended'
    const unfinished = this.pendingCount + this.#running
    if (unfinished > 0) this.#failures.add(unfinished, 'they did not finish in time for a reload or shutdown')
    this.#failures.log()
  }

  #schedule(timer: LuaTimer, delayMs: number): void {
    // Loggers drop their record if the call is premature, so a timer without a delay never is.
    timer.isPremature = this.isExiting && timer.delayMs > 0
    const alarm = this.host.clock.after(this.isExiting ? 0 : delayMs, () => {
      this.#sleeping.delete(timer)
      this.#due.push(timer)
      this.#dispatch()
    })
    this.#sleeping.set(timer, alarm)
  }

  #dispatch(): void {
    if (this.#stage === 'ended') return
    while (this.#running < runningMax && this.#due.length > 0) void this.#run(this.#due.shift() as LuaTimer)
    if (this.pendingCount + this.#running === 0) this.#onIdle?.()
  }

  async #run(timer: LuaTimer): Promise<void> {
    const { clock } = this.host
    const nextAt = clock.monotonic() + timer.delayMs
    this.#running++
    const { callback } = timer
    const isDropped = callback.isOfRequest && !this.#backlog.delete(timer)
    const repeats = timer.repeats && !timer.isPremature
    const done = isDropped ? Promise.reject(new Error(dropped)) : this.call(callback, timer.isPremature)
    // The call has the function now, so abandoning it frees the arguments.
    if (!repeats) callback.fn.release()
    await done.catch((error) => this.#failures.add(1, error))
    this.#running--
    if (repeats) this.#schedule(timer, Math.max(Math.round(nextAt - clock.monotonic()), 0))
    // Asking for the runtime replaces an exhausted one, which an idle worker would otherwise keep.
    if (!this.isExiting) void callback.thread.runtime
    this.#dispatch()
  }

  async #waitForTimers(limitMs: number): Promise<void> {
    if (this.pendingCount + this.#running === 0) return
    const idle = Promise.withResolvers<void>()
    this.#onIdle = idle.resolve
    await waitAtMost(this.host.clock, limitMs, idle.promise)
  }
}

/** The keys are the names of plugins. */
export const backgroundsOf = memoize((_thread: ThreadServices) => new Map<string, Background>())

/** Lets a plugin have timers and queues, and returns the function that ends them. */
export function openBackground(
  thread: ThreadServices,
  host: NodeHost,
  name: string,
  life?: Life,
): () => Promise<void> {
  const backgrounds = backgroundsOf(thread).set(name, new Background(host, life))
  void host.retired?.then(() => backgrounds.get(name)?.retire())
  return async () => backgrounds.get(name)?.stop()
}

/** A new runtime runs `init_worker` again, so the work of the old one ends as at a reload. */
export function renewBackgrounds(thread: ThreadServices): void {
  for (const [name, background] of backgroundsOf(thread)) {
    if (background.isExiting) continue
    void background.stop()
    backgroundsOf(thread).set(name, new Background(background.host, background.life))
    background.life?.wake()
  }
}

/**
 * Drops the largest backlog.
 * @param countMin  fewer timers stay, since they may be the loops of a guard
 */
export function shedBackground(thread: ThreadServices, countMin = backlogMax): boolean {
  const [largest] = [...backgroundsOf(thread).values()].sort((a, b) => b.backlogCount - a.backlogCount)
  if (!largest || largest.backlogCount < countMin) return false
  largest.shed()
  return true
}

/**
 * Returns undefined while a plugin's files run outside of the workers, where its work must not start.
 * @throws {LuaFault} for templates and log fields, whose work nothing would end
 */
export function backgroundOf({ thread, owner }: PdkContext): Background | undefined {
  const background = backgroundsOf(thread).get(owner.name)
  if (background || owner.modules) return background
  throw new LuaFault('only plugins and snippets can use timers and queues')
}

export function callbackOf(
  { thread, owner, runtime, pluginId }: PdkContext,
  fn: LuaValue,
  isOfRequest: boolean,
): Callback {
  return { thread, owner, runtime, pluginId, fn: fn as LuaRef, isOfRequest }
}
