import { configFlag, jsonFlag, TroopCommand } from '../../src/cli/troop-command.ts'

export class ClusterRotateKey extends TroopCommand {
  static override summary = 'Rotate the cluster key stored in Postgres'
  static override description =
    'Nodes keep serving traffic during the rotation. Each node reads the new key from Postgres and ' +
    'disconnects peers that only have the old one. Exits with code 0 only if all registered nodes have ' +
    'the new key. Data planes do not use a cluster key.'
  static override flags = { config: configFlag, json: jsonFlag }

  override async run(): Promise<void> {
    const { flags } = await this.parse(ClusterRotateKey)
    if (flags.json) this.printToStderr()
    const node = await this.findAnyNode(await this.loadNodeSettings(flags.config))
    const { confirmed, lagging } = await node.withConnection((client) => client.rotateKey())
    process.exitCode = lagging.length === 0 ? 0 : 1
    if (flags.json) return this.printJson({ confirmed, lagging })

    for (const name of confirmed) this.printer.line('ok', `${name} has the new key`)
    for (const name of lagging)
      this.printer.line('error', `${name} has not confirmed the new key, and may still accept the old one`, [
        'It will pick up the new key when it reconnects to Postgres.',
        `If the node is gone for good, remove it: troop cluster force-leave ${name}`,
      ])
  }
}
