// Keeps one plugin server running, and tracks whether it responds.
import { linkSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { type Clock, waitAtMost } from '../../base/clock.ts'
import { codeOf, describeError } from '../../base/errors.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { every, type Loop } from '../../base/loop.ts'
import { type ServerCommand, startCommand } from '../../node/host/server-command.ts'
import type { PluginServer } from '../../plugins/api/plugin-server.ts'
import { ServerLink, ServerSilent, socketFileId } from '../../plugins/servers/server-link.ts'
import { readServerLines } from './server-output.ts'

export interface SupervisorOptions {
  readonly cwd: string
  readonly clock: Clock
  readonly logger: Logger
}

interface ServerProcess extends ServerCommand {
  /**
   * Identifies the socket file that existed before this process started. A response on that socket must not
   * count for this process.
   */
  readonly previousSocketId: string | undefined
  hasResponded: boolean
  /** The time at which a Python plugin last raised an exception, until a later probe succeeds. */
  raisedAt?: number | undefined
  /** Why the supervisor has killed the process. */
  killedFor?: string
  /** The time since which all probes have failed. */
  failingSince?: number | undefined
}

/** A request can crash a server, so a growing pause would let one client keep it down. */
const restartIntervalMs = 250
const probeIntervalMs = { up: 2000, down: 50 }
/** A server with plugins in TypeScript compiles them first. */
const startLimitMs = 20_000
/** A probe can wait for a slow phase until the timeout, but the status reports it after this time. */
const slowProbeMs = 3000
const slowProbeReason = `it did not respond to a probe within ${slowProbeMs} ms`
/** This function is in the traceback of each exception that ends a phase in Python. */
const pythonPhaseRunner = 'in _handler_event_func'

export class Supervisor {
  readonly server: PluginServer
  /** Why the server is down; undefined while it responds. */
  failure: string | undefined = 'it has not responded yet'
  restarts = 0
  readonly #options: SupervisorOptions
  readonly #throttle: LogThrottle
  readonly #loop: Loop
  readonly #started = Promise.withResolvers<void>()
  readonly #backupSocket: string
  #process: ServerProcess | undefined
  #launchedAt: number | undefined
  #isSuspended = false
  /** The number of consecutive processes that were killed before they listened. */
  #hungStarts = 0

  constructor(server: PluginServer, options: SupervisorOptions) {
    this.server = server
    this.#options = options
    this.#throttle = new LogThrottle(options.clock)
    this.#backupSocket = `${server.socket}.${process.pid}`
    this.#loop = every(options.clock, async () => {
      if (!this.#isSuspended) await this.#check()
      return this.failure ? probeIntervalMs.down : probeIntervalMs.up
    })
  }

  /** Resolves when the server has responded or exited, or at the time limit. `failure` shows which. */
  async start(): Promise<void> {
    this.#loop.start()
    await waitAtMost(this.#options.clock, startLimitMs, this.#started.promise)
    if (this.failure) this.#fail(this.failure)
  }

  /**
   * Frees the socket's path for a replacement process. This process keeps running, but is not restarted. Its
   * socket gets a second name (a hard link), since the replacement deletes the first one and may then fail.
   */
  suspend(): void {
    this.#isSuspended = true
    this.#changeFiles(() => linkSync(this.server.socket, this.#backupSocket))
  }

  resume(): void {
    this.#changeFiles(() => renameSync(this.#backupSocket, this.server.socket))
    // A rename does nothing if both names still lead to the same file.
    this.removeBackupSocket()
    this.#isSuspended = false
  }

  removeBackupSocket(): void {
    this.#changeFiles(() => rmSync(this.#backupSocket, { force: true }))
  }

  async stop(): Promise<void> {
    this.#isSuspended = true
    this.#loop.stop()
    this.#process?.stop()
    await this.#process?.ended
  }

  async #check(): Promise<void> {
    const { start } = this.server
    try {
      if (start && !this.#process) this.#launch(start)
      else await this.#probe()
    } catch (error) {
      if (this.#isSuspended) return
      this.#fail(this.#process?.killedFor ?? describeError(error))
      if (this.#process) this.#killIfBroken(this.#process, error)
      if (!start) this.#started.resolve()
    }
  }

  /** A server in Python that has run out of threads stays alive, and hangs up on each connection. */
  #killIfBroken(probed: ServerProcess, error: unknown): void {
    const now = this.#options.clock.monotonic()
    probed.failingSince ??= now
    const hasLostSocket = probed.hasResponded && ['ENOENT', 'ECONNREFUSED'].includes(codeOf(error) ?? '')
    const keepsFailing = now - probed.failingSince > this.server.timeoutMs
    if (error instanceof ServerSilent || hasLostSocket || keepsFailing)
      this.#kill(probed, describeError(error))
  }

  #kill(broken: ServerProcess, reason: string): void {
    broken.killedFor ??= reason
    broken.kill()
  }

  #launch(argv: readonly string[]): void {
    const now = this.#options.clock.monotonic()
    if (this.#launchedAt !== undefined) {
      if (now - this.#launchedAt < restartIntervalMs) return
      this.restarts++
    }
    this.#launchedAt = now
    this.#changeFiles(() => mkdirSync(dirname(this.server.socket), { recursive: true, mode: 0o700 }))
    const previousSocketId = socketFileId(this.server)
    const command = startCommand(argv, this.#options.cwd)
    this.#process = { ...command, previousSocketId, hasResponded: false }
    for (const stream of [command.stdout, command.stderr])
      readServerLines(stream, (line) => this.#onLine(line))
    void command.ended.then((end) => {
      if (!this.#isSuspended) this.#fail(this.#process?.killedFor ?? `it exited with ${end}`)
      this.#process = undefined
      this.#started.resolve()
      this.#loop.wake()
    })
  }

  async #probe(): Promise<void> {
    const probed = this.#process
    const { clock } = this.#options
    if (
      probed?.hasResponded === false &&
      [undefined, probed.previousSocketId].includes(socketFileId(this.server))
    )
      return this.#awaitSocket(probed)
    const begunAt = clock.monotonic()
    const link = await ServerLink.open(this.server, clock)
    const slow = clock.after(slowProbeMs, () => {
      if (!this.#isSuspended) this.#fail(slowProbeReason)
      this.#killIfBlocked()
    })
    await link.useOnce((wire) => wire.probe()).finally(() => slow.cancel())
    if (probed !== this.#process) return
    if (probed) {
      probed.hasResponded = true
      probed.failingSince = undefined
      if (probed.raisedAt !== undefined && probed.raisedAt < begunAt) probed.raisedAt = undefined
    }
    this.#hungStarts = 0
    if (this.failure) this.#options.logger.info('a plugin server answers', { server: this.server.name })
    this.failure = undefined
    this.#started.resolve()
  }

  /** The limit doubles with each killed process, so that a server with a slow start comes up eventually. */
  #awaitSocket(starting: ServerProcess): void {
    const reason = `it has not created the socket ${this.server.socket}`
    // After a crash, its cause is the more useful reason.
    if (this.restarts === 0) this.failure = reason
    const limitMs = Math.max(startLimitMs, this.server.timeoutMs) * 2 ** this.#hungStarts
    if (starting.killedFor || this.#options.clock.monotonic() - Number(this.#launchedAt) < limitMs) return
    this.#hungStarts++
    this.#kill(starting, `${reason} within ${limitMs / 1000} s`)
  }

  /**
   * The Python server holds one lock from the start of a phase until its first call, and keeps it for good if
   * the plugin raises an exception before that.
   */
  #killIfBlocked(): void {
    if (this.#process?.raisedAt !== undefined && this.failure === slowProbeReason)
      this.#kill(this.#process, 'an exception in a plugin has blocked all phases')
  }

  #fail(reason: string): void {
    this.failure = reason
    this.#throttle.log(reason, (suppressed) =>
      this.#options.logger.error('a plugin server is down', {
        server: this.server.name,
        reason,
        keptBack: suppressed,
      }),
    )
  }

  #onLine(line: string): void {
    const { clock, logger } = this.#options
    logger.info('a plugin server wrote a line', { server: this.server.name, line })
    if (!this.#process || !line.includes(pythonPhaseRunner)) return
    this.#process.raisedAt = clock.monotonic()
    // The delay lets the server finish the traceback.
    clock.after(probeIntervalMs.down, () => this.#killIfBlocked())
  }

  /** A failure needs no handling here: the next probe finds a socket that is missing. */
  #changeFiles(change: () => void): void {
    try {
      if (this.server.start) change()
    } catch (error) {
      this.#options.logger.debug('the socket of a plugin server was not prepared', { error })
    }
  }
}
