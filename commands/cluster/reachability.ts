import { shortNames } from '../../src/base/node-name.ts'
import { brokenLinkMessages, brokenLinks, reachLines } from '../../src/cli/cluster/reach-matrix.ts'
import { isTerminal } from '../../src/cli/printer.ts'
import { configFlag, jsonFlag, TroopCommand } from '../../src/cli/troop-command.ts'

export class ClusterReachability extends TroopCommand {
  static override summary = 'Test connectivity between all nodes'
  static override description =
    'Every node that has not left the cluster pings all the others, and the round-trip times are shown ' +
    'in a table. Exits with code 0 only if every ping succeeds.'
  static override flags = { config: configFlag, json: jsonFlag }

  override async run(): Promise<void> {
    const { flags } = await this.parse(ClusterReachability)
    if (flags.json) this.printToStderr()
    const node = await this.findAnyNode(await this.loadNodeSettings(flags.config))
    const pingResults = await node.withConnection((client) => client.reachability())
    const broken = brokenLinks(pingResults)
    process.exitCode = broken.length === 0 ? 0 : 1
    if (flags.json) return this.printJson(pingResults)

    this.printLines(reachLines(pingResults, this.output.paint))
    // For scripts, print one line per broken link, with full node names.
    const lines = isTerminal(process.stdout)
      ? brokenLinkMessages(broken, shortNames(pingResults))
      : broken.map(({ from, to, why }) => `${from} does not reach ${to}: ${why}`)
    for (const line of lines) this.printer.line('error', line)
    if (broken.length === 0) this.printer.line('ok', 'Every node reaches every other one')
  }
}
