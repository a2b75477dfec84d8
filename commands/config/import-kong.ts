import { Errors, Flags } from '@oclif/core'
import { codeOf, describeError } from '../../src/base/errors.ts'
import { parsePostgresUrl } from '../../src/base/net/postgres-url.ts'
import { timeoutFlag } from '../../src/cli/timeout-flag.ts'
import { configFlag, TroopCommand } from '../../src/cli/troop-command.ts'

export class ConfigImportKong extends TroopCommand {
  static override summary = 'Import a Kong 3 database into an empty gateway'
  static override description =
    'Copies all entities, including their IDs, password hashes and valid tokens, in a single ' +
    "transaction. Kong's tables are never modified, and no running node is required."
  static override examples = [
    'troop config import-kong --dry-run',
    'troop config import-kong --from postgres://kong@old-db/kong',
  ]
  static override flags = {
    from: Flags.string({
      helpValue: '<url>',
      description: "URL of the Kong database (Postgres 9.5 or later); defaults to the gateway's own database",
    }),
    schema: Flags.string({
      helpValue: '<name>',
      description: "schema that contains Kong's tables, if there is more than one",
    }),
    'dry-run': Flags.boolean({
      description: 'count the entities and list everything Troop cannot run, without importing anything',
    }),
    replace: Flags.boolean({
      description: "delete all of the gateway's entities first, in the same transaction",
    }),
    timeout: timeoutFlag('how long to wait for running nodes to confirm the import', 60_000),
    config: configFlag,
  }

  override async run(): Promise<void> {
    const { flags } = await this.parse(ConfigImportKong)
    const { from, schema } = flags
    if (from !== undefined) requireUrl(from)
    const request = {
      loaded: await this.loadConfiguration(flags.config),
      from,
      schema,
      replace: flags.replace,
      printer: this.printer,
    }
    const { planImport, runImport } = await import('../../src/cli/config/kong-import.ts')
    if (flags['dry-run']) {
      const { warnings } = await planImport(request)
      const caveat = warnings > 0 ? ', but read the warnings above first' : ''
      return this.printer.line(
        warnings > 0 ? 'warn' : 'ok',
        `An empty gateway can import all of this${caveat}. Nothing was written.`,
      )
    }
    const unconfirmedNodes = await runImport(request, flags.timeout)
    if (unconfirmedNodes.length === 0) return this.printer.line('ok', 'Imported')
    process.exitCode = 3
    this.printer.line('warn', `Imported, but not confirmed by ${unconfirmedNodes.join(', ')}`, [
      'nodes catch up automatically; "troop cluster positions" shows their progress',
    ])
  }

  protected override async catch(error: Error): Promise<void> {
    await super.catch(error)
    if (codeOf(error) === 'outcome-unknown') process.exitCode = 4
  }
}

function requireUrl(text: string): void {
  try {
    parsePostgresUrl(text)
  } catch (error) {
    throw new Errors.CLIError(`--from: ${describeError(error)}`)
  }
}
