// A client for the node that runs in a working directory. Commands use its control port, or signals if it
// does not respond.

import { systemClock } from '../../base/clock.ts'
import { codeOf, describeError } from '../../base/errors.ts'
import { lockHolderPid } from '../../base/os/pid-lock-file.ts'
import { sendSignal } from '../../base/os/process.ts'
import { type ControlClient, connectControl } from '../control/control.ts'
import { localUser, signUser } from '../control/local-user.ts'
import { readControlAccess } from '../control/token.ts'
import { WouldNotStop } from './errors.ts'
import { findNodePid, type WorkingDir, workingDirAt } from './working-dir.ts'

/** Interval of checks for the exit of the process. */
const pollMs = 50
/** Time for the system to remove a killed process. */
const killedLimitMs = 5000

const pauseNotice =
  'the node cannot record that it is leaving, so it stays registered: others see it as failed, and it ' +
  'can start from its local copy. To retire it, run "troop cluster force-leave" on another node once ' +
  'the database is available'

export class NodeClient {
  readonly pid: number
  readonly #dir: WorkingDir

  private constructor(pid: number, dir: WorkingDir) {
    this.pid = pid
    this.#dir = dir
  }

  /**
   * Returns undefined if no node runs in this directory.
   * @throws {NodeElsewhere} if it runs in another container
   */
  static async find(workingDir: string): Promise<NodeClient | undefined> {
    const dir = workingDirAt(workingDir)
    const pid = await findNodePid(dir)
    return pid === undefined ? undefined : new NodeClient(pid, dir)
  }

  /** Like `find`, for commands that can do their work beside a node in another container. */
  static findHere(workingDir: string): Promise<NodeClient | undefined> {
    return NodeClient.find(workingDir).catch((error) => {
      if (codeOf(error) === 'node-elsewhere') return undefined
      throw error
    })
  }

  /**
   * Runs `send` on a new control connection.
   * @throws {ControlAway} if the node does not respond, {ControlRefused} without permission
   */
  async withConnection<T>(send: (client: ControlClient) => Promise<T>): Promise<T> {
    const client = await connectControl(this.#dir.controlFile, systemClock)
    try {
      return await send(client)
    } finally {
      await client.close()
    }
  }

  get workingDir(): string {
    return this.#dir.path
  }

  /** Returns the name of the person who runs this command, in a form that the node's Admin API can verify. */
  async signedUser(): Promise<string | undefined> {
    const access = await readControlAccess(this.#dir.controlFile)
    return access && signUser(localUser(), access.token)
  }

  /**
   * Stops the node and waits for its process to exit. `quit` lets requests finish, then escalates to `stop`,
   * which escalates to SIGKILL.
   * @param timeoutMs  for `quit`, counted from the end of the node's `proxy.drain_delay`
   * @param warn  called with a line for each of these steps
   * @throws {WouldNotStop} if the process survives SIGKILL
   */
  async shutDown(how: 'quit' | 'stop', timeoutMs: number, warn: (line: string) => void): Promise<void> {
    if (how === 'quit') {
      const delayMs = await this.#sendCommand('quit', warn)
      if (await this.#waitForExit(delayMs + timeoutMs)) return
      warn(`requests are still open after ${timeoutMs / 1000} s: stopping`)
    }
    await this.#sendCommand('stop', warn)
    if (await this.#waitForExit(how === 'stop' ? timeoutMs : stopTimeoutMs)) return
    warn(`process ${this.pid} did not stop: killing it`)
    sendSignal(this.pid, 'SIGKILL')
    if (!(await this.#waitForExit(killedLimitMs))) throw new WouldNotStop(this.pid)
  }

  /** Sends `quit` or `stop`. Returns the time in ms for which the node will still accept requests. */
  async #sendCommand(command: 'quit' | 'stop', warn: (line: string) => void): Promise<number> {
    try {
      const { pauses, delayMs = 0 } = await this.withConnection((client) => client[command]())
      if (pauses) warn(pauseNotice)
      return delayMs
    } catch (error) {
      // SIGTERM can mean either command (`stop_on_sigterm`).
      const signal = command === 'quit' ? 'SIGQUIT' : 'SIGINT'
      if (!(await this.#isRunning())) return 0
      warn(`the node is not accepting commands (${describeError(error)}): sending ${signal}`)
      sendSignal(this.pid, signal)
      return 0
    }
  }

  async #waitForExit(limitMs: number): Promise<boolean> {
    const deadline = systemClock.monotonic() + limitMs
    while (await this.#isRunning()) {
      if (systemClock.monotonic() > deadline) return false
      await systemClock.sleep(pollMs)
    }
    return true
  }

  async #isRunning(): Promise<boolean> {
    return (await lockHolderPid(this.#dir.pidFile, true)) === this.pid
  }
}

/** Includes the grace period of open requests, and the checkpoint of an embedded server. */
export const stopTimeoutMs = 30_000
/** Time for open requests, e.g. downloads. */
export const quitTimeoutMs = 60_000
