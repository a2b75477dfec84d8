import { Flags } from '@oclif/core'
import { configFlag, TroopCommand } from '../../src/cli/troop-command.ts'

export class MigrationsUp extends TroopCommand {
  static override summary = 'Run pending migrations, and let nodes use the database even if it is empty'
  static override description =
    'Nodes also run migrations at startup, but that never makes them discard their configuration in ' +
    'favor of an empty database, as this command does. In scripts, use --unattended.'
  static override flags = {
    unattended: Flags.boolean({
      description:
        'only run migrations; if the database is empty, nodes keep serving from their local copies',
    }),
    config: configFlag,
  }

  override async run(): Promise<void> {
    const { flags } = await this.parse(MigrationsUp)
    const loaded = await this.loadConfiguration(flags.config)
    // Control planes and data planes often share a startup script.
    if (flags.unattended && loaded.config.role === 'data_plane')
      return this.printer.line('ok', 'A data plane has nothing to migrate')
    const { withSchema } = await import('../../src/cli/schema.ts')
    const report = (line: string) => this.printer.line('info', line)
    await withSchema(loaded, async (schema) => {
      await schema.migrate(report)
      // Marks the database as intentional, so that nodes use it even if it is empty.
      if (!flags.unattended) await schema.agree()
      await schema.reportKongTables(report)
      await schema.index(report)
    })
    this.printer.line('ok', 'Schema up to date')
  }
}
