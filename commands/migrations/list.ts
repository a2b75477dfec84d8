import { Flags } from '@oclif/core'
import { describeError } from '../../src/base/errors.ts'
import { configFlag, jsonFlag, TroopCommand } from '../../src/cli/troop-command.ts'

/** The exit codes of `kong migrations list`, which startup scripts check. */
const exitCodes = { empty: 3, pending: 5 }

export class MigrationsList extends TroopCommand {
  static override summary = 'List executed and pending migrations'
  static override flags = {
    config: configFlag,
    json: jsonFlag,
    'exit-code': Flags.boolean({
      description: 'exit with code 3 if no migrations have been run, or 5 if some are pending',
    }),
  }

  override async run(): Promise<void> {
    const { flags } = await this.parse(MigrationsList)
    if (flags.json) this.printToStderr()
    const loaded = await this.loadConfiguration(flags.config)
    const { withSchema } = await import('../../src/cli/schema.ts')
    const { modules, where } = await withSchema(loaded, async (schema) => {
      // Only warn: listing does not need the keyring key, and startup scripts rely on the exit code.
      await schema.requireKey().catch((error) => this.printer.line('warn', describeError(error)))
      return { modules: await schema.list(), where: schema.description }
    })
    const executed = modules.filter((module) => module.executed.length > 0)
    if (flags['exit-code'] && modules.some(({ pending }) => pending.length > 0))
      process.exitCode = executed.length > 0 ? exitCodes.pending : exitCodes.empty
    if (flags.json) return this.printJson(modules)

    const heading = executed.length > 0 ? 'Executed migrations for' : 'No migrations have been run yet for'
    this.printer.line('info', `${heading} ${where}${executed.length > 0 ? ':' : ''}`)
    for (const { module, executed: done } of executed) {
      this.printer.line('info', `${module}: ${done.map(({ name }) => name).join(', ')}`)
    }
    for (const { module, pending } of modules) {
      if (pending.length > 0) this.printer.line('warn', `${module}, to run: ${pending.join(', ')}`)
    }
  }
}
