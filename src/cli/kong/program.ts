// The program `kong`. Containers run `kong health` every few seconds, so each command imports only the
// modules it needs.
import { systemClock } from '../../base/clock.ts'
import { describeError, TroopError } from '../../base/errors.ts'
import { kongVersion, packageVersion } from '../../base/os/version.ts'
import { Printer } from '../printer.ts'
import { systemCommandContext } from './command-context.ts'
import { type Invocation, parseInvocation } from './invocation.ts'
import { translate, translatedCommands, variablesOf } from './translation.ts'

/** Runs `troop` with these arguments in this process, and sets the exit code. */
type RunTroop = (words: readonly string[]) => Promise<void>

/** Prints errors and sets `process.exitCode`, like the commands of `troop`. */
export async function runKong(argv: readonly string[], runTroop: RunTroop): Promise<void> {
  const printer = new Printer(process.stderr)
  try {
    const invocation = parseInvocation(argv)
    const { ignored } = invocation
    if (ignored.length > 0)
      printer.line('warn', `ignoring this part, which requires a shell: ${ignored.join(' ')}`)
    Object.assign(process.env, variablesOf(invocation))
    await run(invocation, runTroop, printer)
  } catch (error) {
    process.exitCode = 1
    printer.line('error', describeError(error), error instanceof TroopError && error.hint ? [error.hint] : [])
  }
}

async function run(invocation: Invocation, runTroop: RunTroop, printer: Printer): Promise<void> {
  const [command] = invocation.words
  const output = new Printer(process.stdout)
  if (command === undefined || invocation.flags.help) {
    process.exitCode = invocation.flags.help ? 0 : 1
    output.plain(usage())
  } else if (command === 'version') {
    // Scripts compare the output with versions of Kong.
    output.plain(invocation.flags.all ? `Kong: ${kongVersion}\nTroop: ${packageVersion()}` : kongVersion)
  } else if (command === 'health') {
    const { requireHealthy } = await import('./health.ts')
    output.plain(`Kong is healthy at ${await requireHealthy()}`)
  } else {
    const { words, warning, delayMs } = await translate(invocation, systemCommandContext)
    if (warning) printer.line('warn', warning)
    if (delayMs) await systemClock.sleep(delayMs)
    await runTroop(words)
  }
}

function usage(): string {
  return [
    'Usage: kong COMMAND [-c kong.conf] [-p prefix]',
    '',
    `This is Troop ${packageVersion()}. It supports these Kong commands, and "troop --help" lists its own:`,
    ...[...translatedCommands, 'health', 'version'].map((name) => `  ${name}`),
  ].join('\n')
}
