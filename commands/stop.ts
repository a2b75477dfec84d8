import { timeoutFlag } from '../src/cli/timeout-flag.ts'
import { configFlag, TroopCommand } from '../src/cli/troop-command.ts'
import { stopTimeoutMs } from '../src/node/host/node-client.ts'

export class Stop extends TroopCommand {
  static override summary = 'Stop the node immediately'
  static override flags = {
    config: configFlag,
    timeout: timeoutFlag('how long to wait before killing the node', stopTimeoutMs),
  }

  override async run(): Promise<void> {
    const { flags } = await this.parse(Stop)
    const node = await this.findNode(await this.loadNodeSettings(flags.config))
    await this.stopNode(node, 'stop', flags.timeout)
  }
}
