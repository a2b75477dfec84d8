import { Flags } from '@oclif/core'
import { inlineFiles, readFiles } from '../src/admin/declarative/reading/input-files.ts'
import { printErrors, withSkipUnknownHint } from '../src/cli/config/error-list.ts'
import { readGateway } from '../src/cli/config/read-gateway.ts'
import { becomeNodeUser } from '../src/cli/node-user.ts'
import { timeoutFlag } from '../src/cli/timeout-flag.ts'
import { configFlag, TroopCommand } from '../src/cli/troop-command.ts'
import type { NodeStatus } from '../src/node/control/control.ts'
import { startTimeoutMs } from '../src/node/host/background-launch.ts'
import { NodeClient, quitTimeoutMs, stopTimeoutMs } from '../src/node/host/node-client.ts'
import { appliedNames, type LoadedConfig, loadConfig } from '../src/settings/config.ts'

const foregroundWarning =
  'the node is running in the foreground, and the new one will not be supervised: to keep it ' +
  'supervised, restart it through the supervisor, e.g. "systemctl restart troop"'

export class Restart extends TroopCommand {
  static override summary = 'Restart the node'
  static override description =
    'The new node runs in the background, as the same user as the old one, even with sudo. --force skips ' +
    'the checks for Postgres, the disk and permission to bind ports.'
  static override flags = {
    config: configFlag,
    graceful: Flags.boolean({ description: 'let open requests finish first, like "troop quit"' }),
    force: Flags.boolean({ description: 'stop the node even if it would not be able to start again' }),
    timeout: timeoutFlag('how long to wait for the node to start', startTimeoutMs),
  }

  override async run(): Promise<void> {
    const { flags } = await this.parse(Restart)
    // Read first, so that an invalid configuration does not stop the running node.
    let loaded = await this.loadConfiguration(flags.config)
    this.printNotices(loaded)
    const node = await NodeClient.find(loaded.config.working_dir)
    if (node) {
      // Switch users first, so that the checks below run with the new node's permissions.
      const uid = await becomeNodeUser(node.workingDir)
      if (uid !== undefined) this.printer.line('info', `Restarting as the node's user (uid ${uid})`)
      // Ignore errors, so that an unresponsive node can be restarted too.
      const status = await node.withConnection((client) => client.status()).catch(() => undefined)
      Object.assign(process.env, { ...status?.variables, ...process.env })
      loaded = await loadConfig({ path: loaded.path })
      if (await this.#rejectIfFilesInvalid(loaded)) return
      if (status?.ready && !flags.force && (await this.#rejectIfNotRestartable(loaded, node, status))) return
      if (status?.foreground) this.printer.line('warn', foregroundWarning)
    }
    await this.warnRoot(loaded)
    if (node && flags.graceful) await this.stopNode(node, 'quit', quitTimeoutMs)
    else if (node) await this.stopNode(node, 'stop', stopTimeoutMs)
    try {
      await this.launchNode(loaded, flags.timeout)
    } catch (error) {
      await this.reportFailedStart(error, loaded)
    }
  }

  /**
   * Prints an error and returns true if the node would be unable to start again, e.g. during a Postgres
   * outage.
   */
  async #rejectIfNotRestartable(
    loaded: LoadedConfig,
    node: NodeClient,
    { activeKey }: NodeStatus,
  ): Promise<boolean> {
    const { requireRestartable } = await import('../src/node/host/restart-check.ts')
    try {
      await requireRestartable(loaded, activeKey, () =>
        node.withConnection((client) => client.wouldPause()).catch(() => false),
      )
      return false
    } catch (error) {
      process.exitCode = 1
      this.printError(error, 'Not restarted: ')
      this.printer.line('info', 'The node is still serving; use --force to stop it anyway')
      return true
    }
  }

  /**
   * Prints the errors and returns true if the files that the node applies at startup are invalid, which would
   * prevent it from starting again.
   */
  async #rejectIfFilesInvalid(loaded: LoadedConfig): Promise<boolean> {
    const { apply, apply_text, apply_env, apply_skip_unknown } = loaded.config
    const files = [...(await readFiles(apply, process.cwd())), ...inlineFiles(apply_text)]
    if (files.length === 0) return false
    const { errors, secrets } = await readGateway(files, loaded, { fillsAll: apply_env, keepsUnsafe: true })
    const blockingErrors = errors
      .map((error) => secrets.maskError(error.toJSON()))
      .filter(({ code }) => !(apply_skip_unknown && code === 'not-supported'))
    if (blockingErrors.length === 0) return false
    process.exitCode = 1
    printErrors(
      this.printer,
      blockingErrors.map(withSkipUnknownHint),
      appliedNames(loaded.config).join(' and '),
      'Not restarted: ',
    )
    return true
  }
}
