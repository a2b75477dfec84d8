import { Args, Flags } from '@oclif/core'
import { describeFiles, readFiles } from '../../src/admin/declarative/reading/input-files.ts'
import { TroopError } from '../../src/base/errors.ts'
import { saveMemory } from '../../src/base/node-internals/thread-heap.ts'
import { printErrors } from '../../src/cli/config/error-list.ts'
import { filesArgument } from '../../src/cli/config/input-files.ts'
import { readGateway } from '../../src/cli/config/read-gateway.ts'
import { isTerminal, Printer } from '../../src/cli/printer.ts'
import { Progress } from '../../src/cli/progress.ts'
import { configFlag, jsonFlag, TroopCommand } from '../../src/cli/troop-command.ts'
import { loadConfig } from '../../src/settings/config.ts'

export class ConfigReplay extends TroopCommand {
  static override summary = 'Compare a request log with configuration files'
  static override description =
    "Reads the records of Kong's or Troop's file-log or http-log plugin, and reports the requests that would " +
    'get another route, service, outcome or upstream path. It needs no node and sends nothing. Exits with 0 ' +
    'if no request differs, 2 if some do, and 1 after an error or if no request could be judged.'
  static override examples = [
    'troop config replay requests.log kong.yml',
    'troop config replay - kong.yml teams/ < requests.log.gz',
  ]
  static override args = {
    log: Args.string({
      description: 'log file, also with gzip, or - for stdin',
      required: true,
      ignoreStdin: true,
    }),
    files: filesArgument,
  }
  static override flags = {
    env: Flags.boolean({ description: 'expand environment variables such as $X, with or without braces' }),
    config: {
      ...configFlag,
      description: 'settings file that lists your custom plugins',
    } as typeof configFlag,
    json: jsonFlag,
  }
  protected override printer = new Printer(process.stderr, true)

  override async run(): Promise<void> {
    this.printsJsonErrors = this.argv.includes('--json')
    const { args, flags } = await this.parse(ConfigReplay)
    if (args.log === '-' && args.files.includes('-'))
      throw new TroopError('log-unreadable', 'the log and the files cannot both come from stdin')
    const named = await readFiles(args.files, this.callerDir)
    const loaded = await loadConfig({ path: flags.config })
    this.warnOfUnreadFile(loaded.path)
    const files = await readGateway(named, loaded, { fillsAll: flags.env, keepsUnsafe: true })
    // No datastore has the entities that the files only refer to.
    const issues = [...files.errors, ...files.warnings.filter(({ code }) => code === 'not-in-file')]
    if (issues.length > 0) {
      const errors = issues.map((issue) => files.secrets.maskError(issue.toJSON()))
      process.exitCode = 1
      return flags.json ? this.printJson({ errors }) : printErrors(this.printer, errors, describeFiles(named))
    }
    const { replayLog } = await import('../../src/cli/replay/replay.ts')
    // Otherwise V8 lets the garbage of a long log grow to several times the size of the configuration.
    saveMemory(true)
    const progress = isTerminal(process.stderr) ? new Progress(process.stderr, 'Replaying') : undefined
    const { report, error, print } = await replayLog({
      log: args.log,
      dir: this.callerDir,
      files,
      envPrefix: loaded.config.vault_env_prefix,
      onProgress: (records) => progress?.advance(`${records} records`),
    }).finally(() => progress?.stop())
    process.exitCode = error ? 1 : report.different > 0 ? 2 : 0
    const errors = error ? [{ code: error.code, message: error.message, hint: error.hint ?? null }] : []
    if (flags.json) return this.printJson({ ...report, errors })
    print(new Printer(process.stdout, true))
    if (error) this.printError(error)
  }
}
