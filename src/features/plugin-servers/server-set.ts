// The servers of a node, and their replacement by a reload. A new process takes the socket over while the old
// one still runs, so a reload brings new code and fails no request.
import { isDeepStrictEqual } from 'node:util'
import { type PluginServer, ServerUnusable } from '../../plugins/api/plugin-server.ts'
import { Supervisor, type SupervisorOptions } from './supervisor.ts'

/** The phases that a replaced server has begun get this time to end. */
const overlapMs = 5000

export class ServerSet {
  running: readonly Supervisor[] = []
  /** Differs from `running` between `prepare` and `commit` or `revert`. */
  #next: readonly Supervisor[] = []
  readonly #replaced = new Set<Supervisor>()
  readonly #options: SupervisorOptions

  constructor(options: SupervisorOptions) {
    this.#options = options
  }

  /**
   * Starts the servers that are new or may have changed.
   * @returns the failure of a process that does not answer, unless its server was down before
   */
  async prepare(servers: readonly PluginServer[]): Promise<Error | undefined> {
    const down = this.running.filter(({ failure }) => failure).map(({ server }) => server.name)
    this.#next = servers.map((server) => this.#findUnchanged(server) ?? new Supervisor(server, this.#options))
    for (const one of this.#leaving) one.suspend()
    await Promise.all(this.#coming.map((one) => one.start()))
    const failed = this.#coming.find(
      ({ server, failure }) => failure && server.start && !down.includes(server.name),
    )
    return (
      failed && new ServerUnusable(failed.server.name, `${failed.failure}; see the node's log for its output`)
    )
  }

  commit(): void {
    for (const one of this.#leaving) {
      one.forgetSocket()
      this.#replaced.add(one)
      this.#options.clock.after(overlapMs, () => one.stop().then(() => this.#replaced.delete(one)))
    }
    this.running = this.#next
  }

  async revert(): Promise<void> {
    await Promise.all(this.#coming.map((one) => one.stop()))
    for (const one of this.#leaving) one.resume()
    this.#next = this.running
  }

  async stop(): Promise<void> {
    await Promise.all([...this.running, ...this.#coming, ...this.#replaced].map((one) => one.stop()))
  }

  get #coming(): Supervisor[] {
    return this.#next.filter((one) => !this.running.includes(one))
  }

  get #leaving(): Supervisor[] {
    return this.running.filter((one) => !this.#next.includes(one))
  }

  #findUnchanged(server: PluginServer): Supervisor | undefined {
    if (server.start && server.codeVersion === undefined) return undefined
    return this.running.find((one) => !one.failure && isDeepStrictEqual(one.server, server))
  }
}
