import { Args, Flags } from '@oclif/core'
import { findName } from '../../src/cli/cluster/convergence.ts'
import { NodeUnknown } from '../../src/cli/errors.ts'
import { configFlag, TroopCommand } from '../../src/cli/troop-command.ts'

export class ClusterForceLeave extends TroopCommand {
  static override summary = 'Remove a node'
  static override description =
    'It has left for good; one that still runs registers again, and revalidates its cache.'
  static override args = {
    name: Args.string({
      required: true,
      description: 'the name of the node, as listed by members, or its beginning',
    }),
  }
  static override flags = {
    config: configFlag,
    prune: Flags.boolean({ description: 'do not list it any more either', default: false }),
  }

  override async run(): Promise<void> {
    const { args, flags } = await this.parse(ClusterForceLeave)
    const node = await this.findAnyNode(await this.loadConfiguration(flags.config))
    const name = await node.ask(async (client) => {
      const { members } = await client.positions()
      const name = findName(members, args.name) ?? args.name
      return (await client.forceLeave(name, flags.prune)) ? name : undefined
    })
    if (name === undefined) throw new NodeUnknown(args.name)
    this.printer.line('ok', `${name} has left the cluster`)
  }
}
