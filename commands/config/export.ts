import { Flags } from '@oclif/core'
import { askAdmin, withQuery } from '../../src/cli/admin-client.ts'
import { momentFlag, requireHistory } from '../../src/cli/config/moment.ts'
import { hasEntities, outputFlag, writeConfig } from '../../src/cli/config/output-file.ts'
import { Printer } from '../../src/cli/printer.ts'
import { adminFlag, configFlag, TroopCommand } from '../../src/cli/troop-command.ts'

export class ConfigExport extends TroopCommand {
  static override summary = 'Write the configuration as a file'
  static override description =
    'With all secrets. "troop config apply" accepts it. The same configuration gives the same bytes, so it can live in git. A token that can only read gets masks in place of secrets, and that file cannot be applied.'
  static override examples = [
    'troop config export -o kong.yml',
    'troop config export --tags team-a',
    'troop config export --at 2h',
  ]
  static override flags = {
    output: outputFlag,
    tags: Flags.string({ helpValue: '<a,b>', description: 'only what has all these tags' }),
    at: momentFlag('the configuration as it was then'),
    format: Flags.string({
      options: ['kong', 'deck'],
      default: 'kong',
      description: 'who is to read it, besides Troop',
    }),
    admin: adminFlag,
    config: configFlag,
  }
  protected override printer = new Printer(process.stderr, true)

  override async run(): Promise<void> {
    const { flags } = await this.parse(ConfigExport)
    const admin = await this.findAdmin(flags)
    const { format, tags, at } = flags
    if (at !== undefined) await requireHistory(admin)
    const { config } = (await askAdmin(admin, withQuery('/config', { format, tags, at }))).body as {
      config: string
    }
    if (!hasEntities(config)) this.printer.line('warn', 'The file has no entities.')
    if (/^_secrets_masked:/m.test(config))
      this.printer.line(
        'warn',
        'The token can only read, so the secrets are masked and the file cannot be applied.',
      )
    await writeConfig(config, flags.output, this.callerDir)
  }
}
