import { configFlag, TroopCommand } from '../../src/cli/troop-command.ts'

export class MigrationsUp extends TroopCommand {
  static override summary = 'Run the migrations that have not run; start does the same'
  static override flags = { config: configFlag }

  override async run(): Promise<void> {
    const { flags } = await this.parse(MigrationsUp)
    const loaded = await this.loadConfiguration(flags.config)
    const { withSchema } = await import('../../src/cli/schema.ts')
    const report = (line: string) => this.printer.line('info', line)
    await withSchema(loaded, async (schema) => {
      await schema.migrate(report)
      await schema.index(report)
    })
    this.printer.line('ok', 'Schema up to date')
  }
}
