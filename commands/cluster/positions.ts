import { positionLines } from '../../src/cli/cluster/position-list.ts'
import { configFlag, jsonFlag, TroopCommand } from '../../src/cli/troop-command.ts'

export class ClusterPositions extends TroopCommand {
  static override summary = 'Show how quickly changes reach each node'
  static override description =
    "Shows each node's latest change number, how many changes it is missing, and when it last " +
    'confirmed that it was up to date. The remaining columns show how long the latest change took to ' +
    'arrive by each delivery path: a local write, a push from the writing node, a Postgres ' +
    'notification, a read from Postgres, or a fetch from another node.'
  static override flags = { config: configFlag, json: jsonFlag }

  override async run(): Promise<void> {
    const { flags } = await this.parse(ClusterPositions)
    this.printToStderr()
    const node = await this.findAnyNode(await this.loadNodeSettings(flags.config))
    const positions = await node.withConnection((client) => client.positions())
    if (flags.json) this.printJson(positions)
    else this.printLines(positionLines(positions))
  }
}
