// The plugin servers of a node, and their replacement by a reload. A new process takes the socket over while
// the old one still runs, so a reload brings new code and fails no request.
import { isDeepStrictEqual } from 'node:util'
import { type PluginServer, ServerUnusable } from '../../plugins/api/plugin-server.ts'
import { Supervisor, type SupervisorOptions } from './supervisor.ts'

/** A replaced server gets this much time to finish the plugin phases that it has begun. */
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
   * @returns the failure of a process that does not respond, unless its server was down before
   */
  async prepare(servers: readonly PluginServer[]): Promise<Error | undefined> {
    const down = this.running.filter(({ failure }) => failure).map(({ server }) => server.name)
    this.#next = servers.map((server) => this.#findUnchanged(server) ?? new Supervisor(server, this.#options))
    for (const supervisor of this.#outgoing) supervisor.suspend()
    await Promise.all(this.#incoming.map((supervisor) => supervisor.start()))
    const failed = this.#incoming.find(
      ({ server, failure }) => failure && server.start && !down.includes(server.name),
    )
    return (
      failed && new ServerUnusable(failed.server.name, `${failed.failure}; see the node's log for its output`)
    )
  }

  commit(): void {
    for (const supervisor of this.#outgoing) {
      supervisor.removeBackupSocket()
      this.#replaced.add(supervisor)
      this.#options.clock.after(overlapMs, () =>
        supervisor.stop().then(() => this.#replaced.delete(supervisor)),
      )
    }
    this.running = this.#next
  }

  async revert(): Promise<void> {
    await Promise.all(this.#incoming.map((supervisor) => supervisor.stop()))
    for (const supervisor of this.#outgoing) supervisor.resume()
    this.#next = this.running
  }

  async stop(): Promise<void> {
    await Promise.all(
      [...this.running, ...this.#incoming, ...this.#replaced].map((supervisor) => supervisor.stop()),
    )
  }

  get #incoming(): Supervisor[] {
    return this.#next.filter((supervisor) => !this.running.includes(supervisor))
  }

  get #outgoing(): Supervisor[] {
    return this.running.filter((supervisor) => !this.#next.includes(supervisor))
  }

  #findUnchanged(server: PluginServer): Supervisor | undefined {
    if (server.start && server.codeVersion === undefined) return undefined
    return this.running.find(
      (supervisor) => !supervisor.failure && isDeepStrictEqual(supervisor.server, server),
    )
  }
}
