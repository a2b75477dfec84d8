import { positionLines } from '../../src/cli/cluster/position-list.ts'
import { configFlag, jsonFlag, TroopCommand } from '../../src/cli/troop-command.ts'

export class ClusterPositions extends TroopCommand {
  static override summary = 'Show how fast changes reach each node'
  static override description =
    'Applied position, events not applied yet, when the member last was certain to miss nothing; then how long the newest change took from its commit, by the way on which it came: written there, pushed by the writer, notified or read from the datastore, asked of a peer.'
  static override flags = { config: configFlag, json: jsonFlag }

  override async run(): Promise<void> {
    const { flags } = await this.parse(ClusterPositions)
    this.printToStderr()
    const node = await this.findAnyNode(await this.loadNodeSettings(flags.config))
    const positions = await node.ask((client) => client.positions())
    if (flags.json) this.printJson(positions)
    else this.printLines(positionLines(positions))
  }
}
