// Runs phases on a plugin server, across its restarts. A phase either reaches its end, or throws.
import type { Clock } from '../../base/clock.ts'
import type { PluginServer } from '../api/plugin-server.ts'
import { type Instance, ServerLife } from './server-life.ts'
import { type ServerLink, ServerSilent, socketStamp } from './server-link.ts'
import type { PdkCall, PdkResult } from './wire.ts'

/** The call has ended the phase. */
export const exited = Symbol('exited')
export type Answer = PdkResult | typeof exited
export type Answerer = (call: PdkCall) => Answer | Promise<Answer>

/** The server has not run the phase to its end. */
export class ServerFailed extends Error {}

/** Requests wait this long for a server that has gone. Later ones are refused at once. */
const restartWaitMs = 2000
const connectsApartMs = 20
/** Open connections are used for this long without a look at the socket file, which costs a system call. */
const stampKeptMs = 500
/** A request keeps the calls of its phases, so a plugin in a loop must not go on until the timeout. */
const callsMax = 10_000

export class ServerClient {
  readonly #server: PluginServer
  readonly #clock: Clock
  #life: ServerLife
  #stampedAt = 0
  #goneAt: number | undefined
  #isStopped = false

  constructor(server: PluginServer, clock: Clock) {
    this.#server = server
    this.#clock = clock
    this.#life = new ServerLife(undefined, server, clock)
  }

  /** @throws {ServerFailed}, and the errors of `answer` */
  async run(instance: Instance, phase: string, answer: Answerer): Promise<void> {
    let { life, link } = await this.#acquire()
    try {
      const first = await life.begin(link, instance, phase).catch(async (cause) => {
        // Servers forget instances, and one in Go then just hangs up. If it has crashed instead, this
        // request may be the reason, and must not meet the next life too.
        if (cause instanceof ServerSilent) fail(cause)
        link.close()
        link = await life.connect().catch(() => fail(cause))
        return life.begin(link, instance, phase).catch(fail)
      })
      await answerCalls(link, first, answer)
      life.release(link)
    } catch (error) {
      link.close()
      throw error
    }
  }

  /** Requests that are under way can still run phases, but leave no connection open. */
  stop(): void {
    this.#isStopped = true
    this.#life.stop()
  }

  async #acquire(): Promise<{ life: ServerLife; link: ServerLink }> {
    const clock = this.#clock
    const idle = clock.monotonic() - this.#stampedAt < stampKeptMs && this.#life.takeIdle()
    if (idle) return { life: this.#life, link: idle }
    const deadline = (this.#goneAt ?? clock.monotonic()) + restartWaitMs
    for (;;) {
      try {
        const life = this.#currentLife()
        const link = life.takeIdle() ?? (await life.connect())
        this.#goneAt = undefined
        return { life, link }
      } catch (cause) {
        this.#goneAt ??= clock.monotonic()
        if (clock.monotonic() > deadline) fail(cause)
        await clock.sleep(connectsApartMs)
      }
    }
  }

  #currentLife(): ServerLife {
    const stamp = socketStamp(this.#server)
    this.#stampedAt = this.#clock.monotonic()
    if (stamp !== this.#life.stamp) {
      this.#life.stop()
      this.#life = new ServerLife(stamp, this.#server, this.#clock)
      if (this.#isStopped) this.#life.stop()
    }
    return this.#life
  }
}

async function answerCalls(link: ServerLink, first: PdkCall | undefined, answer: Answerer): Promise<void> {
  for (let call = first, count = 1; call; count++) {
    if (count > callsMax) fail(new RangeError(`a phase made more than ${callsMax} calls`))
    let result = answer(call)
    if (result instanceof Promise) {
      // A slow upload is not the server's fault.
      link.stopTimer()
      result = await result
      link.startTimer()
    }
    if (result === exited) return link.wire.leave()
    call = await link.wire.answer(call, result).catch(fail)
  }
}

function fail(cause: unknown): never {
  throw new ServerFailed('the plugin server failed', { cause })
}
