import { Args, Flags } from '@oclif/core'
import { contentsOf, readFiles } from '../../src/admin/declarative/reading/input-files.ts'
import { printErrorLines, printErrors } from '../../src/cli/config/error-list.ts'
import { configFlag, TroopCommand } from '../../src/cli/troop-command.ts'
import { configurationRequest } from '../../src/reports/configuration-change.ts'

export class ConfigImport extends TroopCommand {
  static override summary = 'Import a file into a new database without a running node'
  static override description =
    'Use this command to recover from a lost database. It creates the tables and imports a file of up ' +
    'to 256 MB in a single transaction, writing directly to the configured database. Running nodes ' +
    'pick up the changes automatically. Nothing is deleted.'
  static override examples = ['troop config import gateway.yml -c troop.yml']
  static override args = {
    file: Args.string({
      required: true,
      ignoreStdin: true,
      description: 'file created by "troop config export --copy"',
    }),
  }
  static override flags = {
    force: Flags.boolean({ description: 'import even if the database already contains entities' }),
    config: configFlag,
  }

  override async run(): Promise<void> {
    const { args, flags } = await this.parse(ConfigImport)
    const request = configurationRequest.parse(
      contentsOf(await readFiles([args.file], this.callerDir), false),
    )
    const loaded = await this.loadConfiguration(flags.config)
    const { withSchema } = await import('../../src/cli/schema.ts')
    const { exportedKeyOf } = await import('../../src/node/host/copy-export.ts')
    const keyId = exportedKeyOf(request.files[0]?.text ?? '')
    const { report } = await withSchema(loaded, async (schema) => {
      this.printer.line('info', `Importing into ${schema.description}`)
      const { keyring, sealing } = schema.database
      await schema.migrate((line) => this.printer.step(line), keyring.find(keyId)?.id)
      const active = keyId && (await sealing.read()).activation.key_id
      if (active !== keyId)
        this.printer.line(
          'warn',
          `The exported copy was encrypted with the key ${keyId}, but this database uses ${active ?? 'no key'}`,
        )
      await schema.initializeCluster()
      return (await schema.configuration()).import(request, 'troop config import', flags.force)
    })
    printErrorLines(this.printer, report.warnings)
    if (report.errors.length === 0) {
      this.printer.line('ok', `Imported: ${report.create} created, ${report.update} updated`)
      return
    }
    const isUnknown = report.outcome === 'unknown'
    process.exitCode = isUnknown ? 4 : 1
    printErrors(this.printer, report.errors, args.file, isUnknown ? '' : 'Not imported: ')
  }
}
