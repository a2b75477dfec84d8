import { Flags } from '@oclif/core'
import { callAdmin } from '../../src/cli/admin-client.ts'
import { ApplyingCommand, applyFlags } from '../../src/cli/config/applying-command.ts'
import { hasEntities, outputFlag, writeConfig } from '../../src/cli/config/output-file.ts'
import { showSecretsFlag } from '../../src/cli/troop-command.ts'
import type { ReportedError } from '../../src/reports/configuration-change.ts'

export class ConfigFromApis extends ApplyingCommand {
  static override summary = 'Convert Kong 0.8 APIs to services and routes'
  static override description =
    'Prints a configuration file that includes all secrets, and reports anything that cannot be ' +
    'converted on stderr. The APIs keep serving traffic until you delete them.'
  static override examples = ['troop config from-apis -o kong.yml', 'troop config from-apis --apply']
  static override flags = {
    output: outputFlag,
    apply: Flags.boolean({
      exclusive: ['output'],
      description:
        'apply the result as "troop config apply" would, asking before existing entities are changed',
    }),
    'show-secrets': showSecretsFlag,
    ...applyFlags,
  }
  /** Updates also need confirmation, because a service with the same name may already exist. */
  protected override readonly confirmedOperations = ['update', 'delete'] as const

  override async run(): Promise<void> {
    this.printsJsonErrors = this.argv.includes('--json')
    const { flags } = await this.parse(ConfigFromApis)
    const admin = await this.findAdmin(flags)
    const { config, notes } = (await callAdmin(admin, '/config/from-apis')).body as {
      readonly config: string
      readonly notes: readonly ReportedError[]
    }
    for (const { entity, field, message, hint } of notes) {
      const subject = [entity, field].filter(Boolean).join(', ')
      this.printer.line('warn', `${subject}: ${message}`, hint === null ? [] : [hint])
    }
    const shouldApply = flags.apply || flags['dry-run']
    if (!hasEntities(config)) this.printer.line('warn', 'There are no APIs to convert.')
    else if (shouldApply) {
      const subject = 'the converted APIs'
      const request = { files: [{ name: subject, text: config }], api_tokens: true }
      await this.apply(admin, request, subject, flags)
      return
    }
    if (flags.json) this.printJson({ config, notes, errors: [] })
    else if (!shouldApply) await writeConfig(config, flags.output, this.callerDir)
  }
}
