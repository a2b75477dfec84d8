// Runs phases on a plugin server, across its restarts. A phase either completes, or throws.
import type { Clock } from '../../base/clock.ts'
import type { PluginServer } from '../api/plugin-server.ts'
import { type Instance, ServerGeneration } from './server-generation.ts'
import { type ServerLink, ServerSilent, socketFileId } from './server-link.ts'
import type { PdkCall, PdkResult } from './wire.ts'

/** The call has ended the phase. */
export const exited = Symbol('exited')
export type CallOutcome = PdkResult | typeof exited
export type CallHandler = (call: PdkCall) => CallOutcome | Promise<CallOutcome>

/** The server has not run the phase to its end. */
export class ServerFailed extends Error {}

/** Requests wait this long for a server that is down. After that, requests are rejected immediately. */
const restartWaitMs = 2000
const connectRetryIntervalMs = 20
/** Open connections are used for this long without checking the socket file, which costs a system call. */
const socketCheckIntervalMs = 500
/** A request records the calls of its phases, so a looping plugin must not continue until the timeout. */
const callsMax = 10_000

export class ServerClient {
  readonly #server: PluginServer
  readonly #clock: Clock
  #generation: ServerGeneration
  #socketCheckedAt = 0
  #downSince: number | undefined
  #isStopped = false

  constructor(server: PluginServer, clock: Clock) {
    this.#server = server
    this.#clock = clock
    this.#generation = new ServerGeneration(undefined, server, clock)
  }

  /** @throws {ServerFailed}, and the errors of `handleCall` */
  async run(instance: Instance, phase: string, handleCall: CallHandler): Promise<void> {
    let { generation, link } = await this.#acquire()
    try {
      const first = await generation.begin(link, instance, phase).catch(async (cause) => {
        // Servers can drop instances, and a Go server then just closes the connection, so retry once. If the
        // server has crashed instead, this request may be the cause, and must not reach the restarted server
        // too.
        if (cause instanceof ServerSilent) fail(cause)
        link.close()
        link = await generation.connect().catch(() => fail(cause))
        return generation.begin(link, instance, phase).catch(fail)
      })
      await handleCalls(link, first, handleCall)
      generation.release(link)
    } catch (error) {
      link.close()
      throw error
    }
  }

  /** Requests in progress can still run phases, but leave no connection open. */
  stop(): void {
    this.#isStopped = true
    this.#generation.stop()
  }

  async #acquire(): Promise<{ generation: ServerGeneration; link: ServerLink }> {
    const clock = this.#clock
    const idle =
      clock.monotonic() - this.#socketCheckedAt < socketCheckIntervalMs && this.#generation.takeIdle()
    if (idle) return { generation: this.#generation, link: idle }
    const deadline = (this.#downSince ?? clock.monotonic()) + restartWaitMs
    for (;;) {
      try {
        const generation = this.#currentGeneration()
        const link = generation.takeIdle() ?? (await generation.connect())
        this.#downSince = undefined
        return { generation, link }
      } catch (cause) {
        this.#downSince ??= clock.monotonic()
        if (clock.monotonic() > deadline) fail(cause)
        await clock.sleep(connectRetryIntervalMs)
      }
    }
  }

  #currentGeneration(): ServerGeneration {
    const socketId = socketFileId(this.#server)
    this.#socketCheckedAt = this.#clock.monotonic()
    if (socketId !== this.#generation.socketId) {
      this.#generation.stop()
      this.#generation = new ServerGeneration(socketId, this.#server, this.#clock)
      if (this.#isStopped) this.#generation.stop()
    }
    return this.#generation
  }
}

async function handleCalls(
  link: ServerLink,
  first: PdkCall | undefined,
  handleCall: CallHandler,
): Promise<void> {
  for (let call = first, count = 1; call; count++) {
    if (count > callsMax) fail(new RangeError(`a phase made more than ${callsMax} calls`))
    let result = handleCall(call)
    if (result instanceof Promise) {
      // A slow upload must not count against the server's timeout.
      link.stopTimer()
      result = await result
      link.startTimer()
    }
    if (result === exited) return link.wire.leave()
    call = await link.wire.reply(call, result).catch(fail)
  }
}

function fail(cause: unknown): never {
  throw new ServerFailed('the plugin server failed', { cause })
}
