import { Args, Flags } from '@oclif/core'
import { findNames } from '../../src/cli/cluster/convergence.ts'
import { NodeAmbiguous, NodeUnknown } from '../../src/cli/errors.ts'
import { configFlag, TroopCommand } from '../../src/cli/troop-command.ts'
import type { ControlClient } from '../../src/node/control/control.ts'

export class ClusterForceLeave extends TroopCommand {
  static override summary = 'Remove a node, or all failed nodes, from the cluster'
  static override description =
    'Writes no longer wait for a removed node or report it as lagging. If the node is still running, ' +
    'it registers again and revalidates its cache.'
  static override examples = ['troop cluster force-leave gw3', 'troop cluster force-leave --failed']
  static override args = {
    name: Args.string({ description: 'node name (or a prefix of it), host, or address' }),
  }
  static override flags = {
    config: configFlag,
    failed: Flags.boolean({
      description: 'remove all failed nodes that have not sent a heartbeat for 30 seconds',
    }),
    prune: Flags.boolean({
      description: 'also remove the node from the member list immediately',
      default: false,
    }),
  }

  override async run(): Promise<void> {
    const { args, flags } = await this.parse(ClusterForceLeave)
    const { name } = args
    if (!name === !flags.failed) this.error('Expected either a node name or --failed')
    const node = await this.findAnyNode(await this.loadNodeSettings(flags.config))
    await node.withConnection((client) =>
      name ? this.#removeOne(client, name, flags.prune) : this.#removeFailed(client, flags.prune),
    )
  }

  async #removeOne(client: ControlClient, query: string, prune: boolean): Promise<void> {
    const names = findNames((await client.positions()).members, query)
    if (names.length > 1) throw new NodeAmbiguous(query, names)
    const [name = query] = names
    if (!(await client.forceLeave({ name, prune }))) throw new NodeUnknown(query)
    this.printer.line('ok', `${name} has left the cluster`)
  }

  async #removeFailed(client: ControlClient, prune: boolean): Promise<void> {
    // `silent` nodes were removed. `beating` nodes were kept because they still send heartbeats.
    const { silent, beating } = await client.removeFailed({ prune })
    for (const name of silent) this.printer.line('ok', `${name} has left the cluster`)
    for (const name of beating)
      this.printer.line(
        'warn',
        `${name} was not removed: it is not responding, but sent a heartbeat in the last 30 seconds`,
      )
    if (silent.length + beating.length === 0) this.printer.line('ok', 'No node has failed')
  }
}
