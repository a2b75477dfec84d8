import { resolve } from 'node:path'
import { Flags } from '@oclif/core'
import { codeOf, describeError, TroopError } from '../src/base/errors.ts'
import { timeoutFlag } from '../src/cli/timeout-flag.ts'
import { configFlag, TroopCommand } from '../src/cli/troop-command.ts'
import { notifyLauncher, startTimeoutMs } from '../src/node/host/background-launch.ts'
import { FilesRefused, PortTaken, type StartFailureDetails } from '../src/node/host/errors.ts'
import { NodeClient } from '../src/node/host/node-client.ts'
import type { RunningNode, RunningNode as StartedNode } from '../src/node/node.ts'
import type { NodeOptions } from '../src/node/steps/host.ts'
import type { LoadedConfig } from '../src/settings/config.ts'

export class Start extends TroopCommand {
  static override summary = 'Start a node and wait until it is serving traffic'
  static override description =
    'In the background, the node logs to logs/troop.log in the working directory. In the foreground, ' +
    'it logs to stdout and handles signals: SIGTERM and SIGQUIT drain it and let open requests ' +
    'finish, SIGINT stops it, and SIGHUP reloads it.'
  static override flags = {
    config: configFlag,
    foreground: Flags.boolean({
      description: 'run in the foreground, for containers and process supervisors',
    }),
    apply: Flags.string({
      helpValue: '<file>',
      description: 'apply these configuration files at startup and whenever they change',
      multiple: true,
    }),
    env: Flags.boolean({
      description: 'expand environment variables such as $X in the applied files, with or without braces',
    }),
    'skip-unknown': Flags.boolean({
      description: 'skip plugins and entities that this gateway does not support',
    }),
    timeout: timeoutFlag('how long to wait for a background node to start serving', startTimeoutMs),
    // Set by background-launch.ts: progress is sent over IPC instead of printed.
    launched: Flags.boolean({ hidden: true }),
  }

  override async run(): Promise<void> {
    const { flags } = await this.parse(Start)
    if (flags.launched) return this.#runLaunched(flags.config)
    // Pass the flags as environment variables, so that they reach the background process and survive a
    // reload.
    if (flags.apply) process.env.TROOP_APPLY = flags.apply.map((name) => resolve(this.callerDir, name)).join()
    if (flags.env) process.env.TROOP_APPLY_ENV = 'true'
    if (flags['skip-unknown']) process.env.TROOP_APPLY_SKIP_UNKNOWN = 'true'
    if (flags.foreground) this.printToStderr()
    this.printer.step(`troop ${this.config.version}`)
    const loaded = await this.loadConfiguration(flags.config)
    this.printNotices(loaded)
    if (await NodeClient.find(loaded.config.working_dir)) {
      process.exitCode = 1
      this.printer.line('error', 'Troop is currently running')
      return
    }
    await this.warnRoot(loaded)
    try {
      if (flags.foreground) await this.#runInForeground(loaded)
      else await this.launchNode(loaded, flags.timeout)
    } catch (error) {
      // An interrupted startup is not a failure.
      if (codeOf(error) === 'start-interrupted') this.printError(error)
      else await this.reportFailedStart(error, loaded)
    }
  }

  async #runInForeground({ config, path }: LoadedConfig): Promise<void> {
    const report = (line: string) => this.printer.line('info', line)
    const node = await startNode({
      config,
      configPath: path,
      env: takeEnvironment(),
      report,
      foreground: true,
    })
    this.printer.line('ok', 'Started')
    await waitUntilStopped(node)
  }

  /** Runs in the background process. */
  async #runLaunched(configPath: string | undefined): Promise<void> {
    try {
      const { config, path } = await this.loadConfiguration(configPath)
      const report = (line: string) => void notifyLauncher({ kind: 'progress', line })
      const node = await startNode({
        config,
        configPath: path,
        env: takeEnvironment(),
        report,
        foreground: false,
      })
      await notifyLauncher({ kind: 'serving' })
      if (process.connected) process.disconnect()
      await waitUntilStopped(node)
    } catch (error) {
      const hint = error instanceof TroopError ? error.hint : undefined
      const hasDetails = error instanceof PortTaken || error instanceof FilesRefused
      const { ports, errors }: StartFailureDetails = hasDetails ? error : {}
      await notifyLauncher({ kind: 'failed', message: describeError(error), hint, ports, errors })
      throw error
    }
  }
}

/**
 * Returns a copy of the environment for reloads, and removes the keyring keys from `process.env` so that
 * workers, plugins and child processes do not inherit them.
 */
function takeEnvironment(): NodeJS.ProcessEnv {
  const env = { ...process.env }
  delete process.env.TROOP_KEYRING_KEYS
  return env
}

/**
 * Waits until the node has stopped. Kills the process if a thread is stuck in a system call, which would
 * otherwise keep it alive.
 */
async function waitUntilStopped(node: StartedNode): Promise<void> {
  await node.stopped
  if (node.hasHangingThreads) process.kill(process.pid, 'SIGKILL')
}

/**
 * Imports the node's code lazily, because the CLI process does not need it when it launches a node in the
 * background.
 */
async function startNode(options: NodeOptions): Promise<RunningNode> {
  const node = await import('../src/node/node.ts')
  return node.startNode(options, (await import('../src/features/features.ts')).features)
}
