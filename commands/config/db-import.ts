import { Args } from '@oclif/core'
import { contentsOf, readFiles } from '../../src/admin/declarative/reading/input-files.ts'
import { printErrorLines, printErrors } from '../../src/cli/config/error-list.ts'
import { DatastoreCommand } from '../../src/cli/kong/datastore-command.ts'
import { configurationRequest } from '../../src/reports/configuration-change.ts'

export class ConfigDbImport extends DatastoreCommand {
  static override summary =
    'Import a file into Postgres without deleting anything (implements "kong config db_import")'
  static override args = { file: Args.string({ required: true, ignoreStdin: true }) }

  override async run(): Promise<void> {
    const { file } = (await this.parse(ConfigDbImport)).args
    const files = await readFiles([file], this.callerDir)
    const { report } = await this.withDatastore(async (schema, { apply_env, apply_skip_unknown }) => {
      const request = { ...contentsOf(files, apply_env), skip_unknown: apply_skip_unknown }
      await schema.migrate((line) => this.printer.line('info', line))
      // In Kong, `db_import` adds to the existing tables, so import Kong's tables first. Otherwise the first
      // startup would find the file's entities and treat the gateway as already imported.
      await schema.importIfDue((line) => this.printer.line('info', line))
      return (await schema.configuration()).apply(
        configurationRequest.parse(request),
        'kong config db_import',
      )
    })
    printErrorLines(this.printer, report.warnings)
    if (report.errors.length === 0) {
      this.printer.line('ok', `Imported: ${report.create} created, ${report.update} updated`)
      return
    }
    process.exitCode = 1
    printErrors(this.printer, report.errors, file, 'Not imported: ')
  }
}
