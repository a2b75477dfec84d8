// The flag `--message`.
import { Errors, Flags } from '@oclif/core'
import { changeMessage } from '../../reports/configuration-change.ts'

/** Joins multiple lines into one, since scripts pass commit messages. */
export const messageFlag = Flags.custom<string>({
  char: 'm',
  helpValue: '<text>',
  description: 'reason for the change, shown in "troop history"',
  parse: async (text) => {
    const { data, error } = changeMessage.safeParse(text.trim().replace(/\s+/g, ' '))
    if (error) throw new Errors.CLIError(`--message: ${error.issues[0]?.message}`)
    return data
  },
})()
