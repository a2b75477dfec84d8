import { createInterface } from 'node:readline/promises'
import { Flags } from '@oclif/core'
import { NoAnswer } from '../../src/cli/errors.ts'
import { configFlag, TroopCommand } from '../../src/cli/troop-command.ts'

const confirmationPrompt =
  'Are you sure? You will lose all of your data, this operation is irreversible. [Y/n] '

export class MigrationsReset extends TroopCommand {
  static override summary = "Delete all of Troop's data from Postgres"
  static override flags = {
    config: configFlag,
    yes: Flags.boolean({ char: 'y', description: 'skip the confirmation prompt' }),
  }

  override async run(): Promise<void> {
    const { flags } = await this.parse(MigrationsReset)
    const loaded = await this.loadConfiguration(flags.config)
    const { withSchema } = await import('../../src/cli/schema.ts')
    await withSchema(loaded, async (schema) => {
      this.printer.line('info', `Resetting schema for ${schema.description}`)
      const active = await schema.requireKey()
      const [first] = schema.database.keyring.ids
      if (active && active !== first)
        this.printer.line(
          'warn',
          `The new schema will use the key ${first}, unless you list the active key ${active} first`,
        )
      if (!flags.yes && !(await confirmReset())) return
      await schema.reset((line) => this.printer.line('info', line))
      // Marks the empty database as intentional, so that nodes drop their local copies and use it.
      await schema.agree()
      this.printer.line('ok', 'Schema successfully reset')
    })
  }
}

/**
 * Repeats the prompt until it gets a valid answer.
 * @throws {NoAnswer} if the input ends
 */
async function confirmReset(): Promise<boolean> {
  const terminal = createInterface({ input: process.stdin, output: process.stdout })
  terminal.setPrompt(confirmationPrompt)
  terminal.prompt()
  try {
    for await (const answer of terminal) {
      if (['y', 'Y', 'yes', 'YES'].includes(answer)) return true
      if (['n', 'N', 'no', 'NO'].includes(answer)) return false
      terminal.prompt()
    }
  } finally {
    terminal.close()
  }
  throw new NoAnswer()
}
