import { Flags } from '@oclif/core'
import { TroopError } from '../../src/base/errors.ts'
import { promptForConfirmation } from '../../src/cli/config/confirmation.ts'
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
    yes: Flags.boolean({ char: 'y', description: 'remove silent nodes that are too old, without a prompt' }),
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
      await schema.migrateWithoutSilentNodes(report, (names) => this.#confirmRemoval(names, flags))
      // Marks the database as intentional, so that nodes use it even if it is empty.
      if (!flags.unattended) await schema.agree()
      await schema.reportKongTables(report)
      await schema.index(report)
    })
    this.printer.line('ok', 'Schema up to date')
  }

  async #confirmRemoval(
    names: readonly string[],
    flags: { yes: boolean; unattended: boolean },
  ): Promise<void> {
    this.printer.line('warn', `These nodes are too old for this version, and silent: ${names.join(', ')}`)
    if (flags.yes) return
    const rejection = await promptForConfirmation(
      'Have they stopped, and may they be removed?',
      !flags.unattended,
      {
        code: 'no-answer',
        message: 'nothing was migrated, because removing them requires confirmation',
        hint: 'make sure that they have stopped, since they would serve an outdated configuration, and add --yes',
      },
    )
    if (rejection) throw new TroopError('no-answer', rejection.message, { hint: rejection.hint ?? undefined })
  }
}
