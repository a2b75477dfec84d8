// A node of the local cluster. Users can stop it and start it again, also from another terminal.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { systemClock, withTimeout } from '../../base/clock.ts'
import { describeError, TroopError } from '../../base/errors.ts'
import { lockHolderPid } from '../../base/os/pid-lock-file.ts'
import { launch, startTimeoutMs } from '../../node/host/background-launch.ts'
import { NodeClient } from '../../node/host/node-client.ts'
import { readName, type WorkingDir, workingDirAt } from '../../node/host/working-dir.ts'
import type { MemberPosition } from '../../reports/node-reports.ts'
import type { Config } from '../../settings/config.ts'
import { shellWord } from './shell.ts'

export type Role = Config['role']

export interface LocalNodeOptions {
  /** Starts at 1. */
  readonly number: number
  readonly workingDir: string
  /** Default: `traditional`. */
  readonly role?: Role
  /** Addresses by environment variable. */
  readonly listeners: Readonly<Record<string, string>>
  readonly env: Readonly<Record<string, string | undefined>>
}

/** A node waits up to a second for a paused member before it responds. */
const responseLimitMs = 2500
/** Leaves time for open requests and a checkpoint of the embedded Postgres. */
const stopLimitMs = 15_000

export class LocalNode {
  readonly number: number
  readonly role: Role
  /** Empty on a control plane. */
  readonly proxy: string
  /** The proxy's port for HTTPS. A control plane has none. */
  readonly httpsPort: string | undefined
  /** Empty on a data plane. */
  readonly admin: string
  /** The port for data planes, as `host:port`. Only a control plane has one. */
  readonly linkAddress: string | undefined
  readonly dir: WorkingDir
  /** A shell that sources this file runs Troop commands for this node. */
  readonly settingsFile: string
  readonly #env: Readonly<Record<string, string | undefined>>
  readonly #stopping = new AbortController()
  /** Settles when the node serves, or could not start. */
  #starting: Promise<void> | undefined

  constructor({ number, role = 'traditional', workingDir, listeners, env }: LocalNodeOptions) {
    this.number = number
    this.role = role
    this.proxy = role === 'control_plane' ? '' : `http://${listeners.TROOP_PROXY_LISTEN}`
    this.httpsPort = listeners.TROOP_PROXY_LISTEN_SSL?.split(':')[1]
    this.admin = role === 'data_plane' ? '' : `http://${listeners.TROOP_ADMIN_LISTEN}`
    this.linkAddress = listeners.TROOP_CLUSTER_DATA_PLANE_LISTEN
    this.dir = workingDirAt(workingDir)
    this.settingsFile = join(workingDir, 'settings.sh')
    this.#env = { ...env, ...listeners, TROOP_WORKING_DIR: workingDir }
  }

  get isStarting(): boolean {
    return this.#starting !== undefined
  }

  /**
   * Resolves when the node serves.
   * @throws with the node's error if it fails to start, or if it already runs
   */
  start(): Promise<void> {
    this.#starting = this.#launch().finally(() => {
      this.#starting = undefined
    })
    return this.#starting
  }

  async #launch(): Promise<void> {
    try {
      await launch({
        configPath: undefined,
        workingDir: this.dir.path,
        env: this.#env,
        timeoutMs: startTimeoutMs,
        report: () => undefined,
        signal: this.#stopping.signal,
      })
    } catch (error) {
      const { hint } = error as { hint?: string }
      throw new TroopError('could-not-start', `node ${this.number}: ${describeError(error)}`, { hint })
    }
    // Settings may contain secrets.
    await writeFile(this.settingsFile, settingsScript(this.#env), { mode: 0o600 })
  }

  /** Also finds a process that was started from another terminal. */
  pid(): Promise<number | undefined> {
    return lockHolderPid(this.dir.pidFile)
  }

  /** Returns the node's name in the cluster; undefined before the first registration. */
  name(): Promise<string | undefined> {
    return readName(this.dir.nameFile)
  }

  /**
   * Positions of all members, if the node runs.
   * @throws if it does not respond in time
   */
  async positions(): Promise<readonly MemberPosition[]> {
    const client = await NodeClient.find(this.dir.path)
    if (!client) return []
    const reply = client.withConnection((control) => control.positions())
    return (await withTimeout(systemClock, responseLimitMs, reply, () => new Error('no response'))).members
  }

  /**
   * Takes a node off the list of members. Resolves to false if this node is not running or does not respond.
   */
  async prune(name: string): Promise<boolean> {
    const client = await NodeClient.find(this.dir.path)
    const pruning = client?.withConnection((control) => control.forceLeave({ name, prune: true }))
    return (await pruning?.catch(() => undefined)) !== undefined
  }

  /**
   * Resolves when the process has exited, even if it was started from another terminal. The node can't be
   * started again.
   */
  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#starting?.catch(() => undefined)
    await stopNode(this.dir.path)
  }
}

/** Stops the node that uses this directory. Resolves to false if none runs. */
export async function stopNode(workingDir: string): Promise<boolean> {
  const node = await NodeClient.find(workingDir)
  await node?.shutDown('stop', stopLimitMs, () => undefined)
  return node !== undefined
}

/** Returns a POSIX shell script that exports Troop's settings. */
function settingsScript(env: Readonly<Record<string, string | undefined>>): string {
  return Object.entries(env)
    .filter(([name, value]) => name.startsWith('TROOP_') && value !== undefined)
    .map(([name, value = '']) => `export ${name}=${shellWord(value)}\n`)
    .join('')
}
