// Base class for commands that make a change through the Admin API and list the nodes that have not applied
// it.

import { shortNodeName } from '../base/node-name.ts'
import type { Reply } from './admin-client.ts'
import { laggingExitCode } from './config/applying-command.ts'
import { Printer } from './printer.ts'
import { adminFlag, configFlag, jsonFlag, TroopCommand } from './troop-command.ts'

export const adminFlags = { admin: adminFlag, config: configFlag, json: jsonFlag }

/** How many nodes have applied a change, and the names of those that have not. */
export interface Delivery {
  readonly applied: number
  readonly nodes: number
  readonly lagging: readonly string[]
}

export abstract class AdminCommand extends TroopCommand {
  protected override printer = new Printer(process.stderr, true)
  protected override printsJsonErrors = this.argv.includes('--json')

  /** Sets the exit code if a node lacks the change. */
  protected checkDelivery(delivery: Delivery): Delivery {
    if (delivery.applied < delivery.nodes) process.exitCode = laggingExitCode
    return delivery
  }

  protected printLagging({ lagging }: Delivery, effect: string): void {
    if (lagging.length > 0)
      this.printer.line('error', `Not yet on ${lagging.map(shortNodeName).join(', ')}.`, [effect])
  }
}

/** Reads the delivery status from the response headers of a change. */
export function deliveryOf({ headers }: Reply): Delivery {
  const [applied = 0, nodes = 0] = headers.get('X-Troop-Applied')?.split('/').map(Number) ?? []
  return { applied, nodes, lagging: headers.get('X-Troop-Lagging')?.split(', ') ?? [] }
}
