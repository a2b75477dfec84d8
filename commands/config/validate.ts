import { Flags } from '@oclif/core'
import { findStricterChecks } from '../../src/admin/declarative/checks/stricter-checks.ts'
import type { GatewayFiles } from '../../src/admin/declarative/declarative.ts'
import type { FileFault } from '../../src/admin/declarative/errors.ts'
import { describeFiles, readFiles } from '../../src/admin/declarative/reading/input-files.ts'
import { printErrorLines, printErrors } from '../../src/cli/config/error-list.ts'
import { filesArgument } from '../../src/cli/config/input-files.ts'
import { readGateway } from '../../src/cli/config/read-gateway.ts'
import { Printer } from '../../src/cli/printer.ts'
import { configFlag, jsonFlag, showSecretsFlag, TroopCommand } from '../../src/cli/troop-command.ts'
import { loadConfig } from '../../src/settings/config.ts'

export class ConfigValidate extends TroopCommand {
  static override summary = 'Validate configuration files without a running node'
  static override description =
    'Accepts Kong and decK files in YAML or JSON. Multiple files are treated as a single ' +
    'configuration, and all errors are reported in one run.'
  static override examples = ['troop config validate kong.yml', 'troop config validate kong.yml teams/']
  static override args = { files: filesArgument }
  static override flags = {
    env: Flags.boolean({ description: 'expand environment variables such as $X, with or without braces' }),
    'show-secrets': showSecretsFlag,
    config: {
      ...configFlag,
      description: 'settings file that lists your custom plugins, so that their fields can be validated',
    } as typeof configFlag,
    json: jsonFlag,
  }
  protected override printer = new Printer(process.stderr, true)

  override async run(): Promise<void> {
    this.printsJsonErrors = this.argv.includes('--json')
    const { args, flags } = await this.parse(ConfigValidate)
    const files = await readFiles(args.files, this.callerDir)
    const loaded = await loadConfig({ path: flags.config })
    this.warnOfUnreadFile(loaded.path)
    const read = await readGateway(files, loaded, { fillsAll: flags.env })
    const toReport = (issue: FileFault) =>
      flags['show-secrets'] ? issue.toJSON() : read.secrets.maskError(issue.toJSON())
    const [errors, warnings] = [read.errors.map(toReport), read.warnings.map(toReport)]
    const notes = errors.length > 0 ? [] : findStricterChecks(read.entries).map(toReport)
    const counts = countKinds(read)
    if (errors.length > 0) process.exitCode = 1
    if (flags.json) {
      this.printJson({
        valid: errors.length === 0,
        entities: Object.fromEntries(counts),
        notes,
        warnings,
        errors,
      })
      return
    }
    const subject = describeFiles(files)
    if (errors.length > 0) return printErrors(this.printer, errors, subject)
    printErrorLines(this.printer, [...notes, ...warnings])
    const total =
      counts.map(([kind, count]) => `${count} ${entityLabel(kind, count)}`).join(', ') || 'no entities'
    const verb = files.length === 1 ? 'is' : 'are'
    if (warnings.length === 0) this.output.plain(`${subject} ${verb} valid: ${total}.`)
    else {
      const warningCount = warnings.length === 1 ? 'a warning' : `${warnings.length} warnings`
      this.printer.line('warn', `${subject} ${verb} valid, with ${warningCount}: ${total}.`)
    }
  }
}

function countKinds({ entries }: GatewayFiles): [kind: string, count: number][] {
  const kinds = Map.groupBy(entries, ({ entity }) => entity.name)
  return [...kinds].map(([kind, { length }]) => [kind, length])
}

function entityLabel(kind: string, count: number): string {
  return (count === 1 ? kind.replace(/s$/, '') : kind).replaceAll('_', ' ')
}
