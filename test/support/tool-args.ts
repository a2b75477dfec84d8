// Parses arguments of the development tools. A wrong argument ends the tool with an error and its usage.
import { type ParseArgsConfig, parseArgs } from 'node:util'

/**
 * Like `parseArgs` of node:util.
 * @param usage  shown with errors
 */
export function toolArgs<T extends ParseArgsConfig>(
  usage: string,
  config: T,
): ReturnType<typeof parseArgs<T>> {
  if ((config.args ?? process.argv.slice(2)).includes('--help')) {
    process.stdout.write(`usage: ${usage}\n`)
    process.exit(0)
  }
  try {
    return parseArgs(config)
  } catch (error) {
    return exitWithUsage(usage, (error as Error).message)
  }
}

/** Parses a number that is 0 or greater. */
export function numberOf(usage: string, option: string, text: string): number {
  if (/^\d+(?:\.\d+)?$/.test(text)) return Number(text)
  return exitWithUsage(usage, `--${option}: expected a number, got ${JSON.stringify(text)}`)
}

export function exitWithUsage(usage: string, why: string): never {
  process.stderr.write(`${why}\nusage: ${usage}\n`)
  process.exit(2)
}
