import { timeoutFlag } from '../src/cli/timeout-flag.ts'
import { configFlag, TroopCommand } from '../src/cli/troop-command.ts'
import { quitTimeoutMs } from '../src/node/host/node-client.ts'

export class Quit extends TroopCommand {
  static override summary = 'Stop the node gracefully, letting open requests finish'
  static override flags = {
    config: configFlag,
    timeout: timeoutFlag(
      'how long to wait for open requests after proxy.drain_delay before terminating them',
      quitTimeoutMs,
    ),
  }

  override async run(): Promise<void> {
    const { flags } = await this.parse(Quit)
    const node = await this.findNode(await this.loadNodeSettings(flags.config))
    await this.stopNode(node, 'quit', flags.timeout)
  }
}
