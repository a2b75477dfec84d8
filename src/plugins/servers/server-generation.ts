// One thread's connections and plugin instances for one generation of a plugin server, which lasts from its
// start to its exit. Most servers number their instances from 0, so after a restart an old number could run
// the configuration of another route.
import type { Clock, Timer } from '../../base/clock.ts'
import type { PluginServer } from '../api/plugin-server.ts'
import { ServerLink, socketFileId } from './server-link.ts'
import type { PdkCall } from './wire.ts'

export interface Instance {
  readonly plugin: string
  /** The id of the plugin's row. */
  readonly row: string
  /** The configuration as JSON, which includes the row id. */
  readonly config: string
}

interface StartedInstance {
  readonly id: Promise<number>
  readonly row: string
  usedAt: number
}

/** A Python server has a thread for each connection. */
const idleLinksMax = 64
/** Requests in progress may still need an instance that has been replaced. */
const replacedKeptMs = 60_000
/** A worker does not have all rows, so it can detect a deleted row only by the lack of requests. */
const unusedKeptMs = 3_600_000
const sweepIntervalMs = 60_000

export class ServerGeneration {
  readonly socketId: string | undefined
  readonly #server: PluginServer
  readonly #clock: Clock
  readonly #idle: ServerLink[] = []
  /** The key is the configuration's JSON, so a change takes effect without a message to the server. */
  readonly #instances = new Map<string, StartedInstance>()
  /** The configuration that each row has used last. */
  readonly #latest = new Map<string, string>()
  #sweep: Timer | undefined
  #isStopped = false

  constructor(socketId: string | undefined, server: PluginServer, clock: Clock) {
    this.socketId = socketId
    this.#server = server
    this.#clock = clock
  }

  takeIdle(): ServerLink | undefined {
    for (;;) {
      const link = this.#idle.pop()
      if (!link || link.isReusable) return link
      link.close()
    }
  }

  /** @throws if the server has restarted or exited since this generation began */
  async connect(): Promise<ServerLink> {
    const link = await ServerLink.open(this.#server, this.#clock)
    if (this.socketId !== undefined && socketFileId(this.#server) === this.socketId) return link
    link.close()
    throw new Error('the server has restarted')
  }

  release(link: ServerLink): void {
    link.stopTimer()
    if (link.isReusable && !this.#isStopped && this.#idle.length < idleLinksMax) this.#idle.push(link)
    else link.close()
  }

  /** Starts the instance if need be, and then the phase. After a failure the instance counts as lost. */
  async begin(
    link: ServerLink,
    { plugin, row, config }: Instance,
    phase: string,
  ): Promise<PdkCall | undefined> {
    link.startTimer()
    const started = this.#instances.get(config) ?? { id: link.wire.start(plugin, config), row, usedAt: 0 }
    started.usedAt = this.#clock.monotonic()
    this.#instances.set(config, started)
    this.#latest.set(row, config)
    this.#scheduleSweep()
    try {
      return await link.wire.begin(await started.id, phase)
    } catch (error) {
      if (this.#instances.get(config) === started) this.#forget(row, config)
      throw error
    }
  }

  /** The sweeps go on until they have closed all instances. */
  stop(): void {
    this.#isStopped = true
    for (const link of this.#idle.splice(0)) link.close()
  }

  #scheduleSweep(): void {
    this.#sweep ??= this.#clock.after(sweepIntervalMs, async () => {
      await this.#closeStaleInstances()
      this.#sweep = undefined
      if (this.#instances.size > 0) this.#scheduleSweep()
    })
  }

  async #closeStaleInstances(): Promise<void> {
    for (const [config, { id, row, usedAt }] of this.#instances) {
      const isReplaced = this.#isStopped || this.#latest.get(row) !== config
      if (this.#clock.monotonic() - usedAt < (isReplaced ? replacedKeptMs : unusedKeptMs)) continue
      this.#forget(row, config)
      // Errors are ignored: a server that rejects the call, or has exited, no longer has the instance.
      await this.connect()
        .then((link) => link.useOnce(async (wire) => wire.close(await id)))
        .catch(() => {})
    }
  }

  #forget(row: string, config: string): void {
    this.#instances.delete(config)
    if (this.#latest.get(row) === config) this.#latest.delete(row)
  }
}
