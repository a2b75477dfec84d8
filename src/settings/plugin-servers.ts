// Parses the setting `plugin_servers`.
import { parseDuration } from '../base/duration.ts'
import { isObject, type Json, tryParseObject } from '../base/json.ts'
import { parseMapping } from './mapping.ts'

export interface ServerSetting {
  readonly name: string
  /** A program and its arguments. Undefined if something else runs the server. */
  readonly start: readonly string[] | undefined
  /** This command prints the server's plugins as JSON. */
  readonly query: readonly string[]
  /** Undefined if the output of `query` provides the path. */
  readonly socket: string | undefined
  readonly timeoutMs: number
}

const optionNames = ['start', 'query', 'socket', 'timeout']
const timeoutMsMax = 3_600_000
const remedy = 'use the form {my-plugin: {start: /usr/local/bin/my-plugin}}'

/** @param raw  a mapping, or its text in YAML or JSON */
export function parsePluginServers(
  raw: unknown,
): { value: ServerSetting[] } | { reason: string; remedy: string } {
  const mapping = typeof raw === 'string' ? (tryParseObject(raw) ?? parseMapping(raw)) : raw
  if (!isObject(mapping)) return { reason: 'must map server names to their commands', remedy }
  try {
    return { value: Object.entries(mapping).map(([name, given]) => parseServer(name, given)) }
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
    return { reason: error.message, remedy: 'see docs/reference/plugin-servers.md' }
  }
}

function parseServer(name: string, given: Json): ServerSetting {
  if (!/^[\w.-]+$/.test(name))
    throw new SyntaxError('a name can only contain letters, digits, ".", "_" and "-"')
  if (!isObject(given)) throw new SyntaxError(`${name} must be a mapping with start or query`)
  const unknown = Object.keys(given).find((member) => !optionNames.includes(member))
  if (unknown !== undefined)
    throw new SyntaxError(`${name}.${unknown} is not one of ${optionNames.join(', ')}`)

  const start = parseCommand(given.start, `${name}.start`)
  const query = parseCommand(given.query, `${name}.query`) ?? start?.concat('-dump')
  if (!query) throw new SyntaxError(`${name} requires start or query`)
  const { socket, timeout = '60s' } = given
  if (socket !== undefined && (typeof socket !== 'string' || socket === ''))
    throw new SyntaxError(`${name}.socket must be a path`)
  const timeoutMs = typeof timeout === 'string' ? parseDuration(timeout) : undefined
  if (!timeoutMs || timeoutMs > timeoutMsMax)
    throw new SyntaxError(`${name}.timeout must be a duration of up to 1h, such as 5s`)
  return { name, start, query, socket, timeoutMs }
}

function parseCommand(given: Json | undefined, property: string): string[] | undefined {
  if (given === undefined) return undefined
  const words = typeof given === 'string' ? splitWords(given, property) : given
  if (!Array.isArray(words) || !words[0] || words.some((word) => typeof word === 'object'))
    throw new SyntaxError(`${property} must be a command, as a string or a list of arguments`)
  return words.map(String)
}

/**
 * Quotes preserve spaces. All other shell syntax is rejected, since no shell runs and the program would
 * receive it literally.
 */
function splitWords(command: string, property: string): string[] {
  const quoted = /'([^']*)'|"([^"$`\\]*)"/g
  if (/['"$`\\|&;<>]/.test(command.replace(quoted, '')))
    throw new SyntaxError(
      `${property} has an unclosed quote or requires a shell, but commands run without one`,
    )
  const words = command.match(/(?:'[^']*'|"[^"]*"|\S)+/g) ?? []
  return words.map((word) => word.replace(quoted, '$1$2'))
}
