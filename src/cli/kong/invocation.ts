// Parses the arguments after `kong`. The flags are Kong 3.9's, and every command accepts all of them.
import { parseArgs } from 'node:util'
import { describeError } from '../../base/errors.ts'
import { KongCommandRefused } from '../errors.ts'

const text = { type: 'string' } as const
const flag = { type: 'boolean' } as const

const options = {
  conf: { ...text, short: 'c' },
  prefix: { ...text, short: 'p' },
  timeout: { ...text, short: 't' },
  wait: { ...text, short: 'w' },
  days: { ...text, short: 'd' },
  'nginx-conf': text,
  yes: { ...flag, short: 'y' },
  force: { ...flag, short: 'f' },
  all: { ...flag, short: 'a' },
  help: { ...flag, short: 'h' },
  // These have no effect: a start always migrates, and the commands have one level of detail.
  'run-migrations': flag,
  'db-timeout': text,
  'lock-timeout': text,
  'nginx-conf-flags': text,
  quiet: { ...flag, short: 'q' },
  v: { ...flag, short: 'v' },
  vv: flag,
} as const

/** Compose passes `command: kong migrations up && kong migrations finish` to the program, without a shell. */
const shellOperators = ['&&', '||', ';', '&', '|']

export interface Invocation {
  /** The command, its subcommand and its arguments. */
  readonly words: readonly string[]
  readonly flags: ReturnType<typeof parseArgs<{ options: typeof options }>>['values']
  /** The arguments from the first shell operator onward. Their flags belong to another command. */
  readonly ignored: readonly string[]
}

/** @throws {KongCommandRefused} for a flag that Kong does not have */
export function parseInvocation(argv: readonly string[]): Invocation {
  const operator = argv.findIndex((word) => shellOperators.includes(word))
  const end = operator === -1 ? argv.length : operator
  try {
    const { positionals, values } = parseArgs({ args: argv.slice(0, end), options, allowPositionals: true })
    return { words: positionals, flags: values, ignored: argv.slice(end) }
  } catch (error) {
    const [reason = ''] = describeError(error).split(/\.\s/)
    throw new KongCommandRefused(reason)
  }
}
