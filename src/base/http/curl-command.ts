// Extracts the request from the arguments of a curl command. The Admin UI uses this file too, so it imports
// nothing from Node.

export interface CurlRequest {
  readonly method: string
  /** As it was typed, so it may lack its scheme. */
  readonly url: string | undefined
  /** Lines such as `Accept: text/html`. */
  readonly headers: readonly string[]
  /** Undefined also for forms of `-F` and uploads of `-T`, whose parts may be in files. */
  readonly body: { readonly type: string; readonly text: string } | undefined
}

export interface CurlCommand {
  /** In the order of the command, by their long names. The value of a flag that takes no value is empty. */
  readonly flags: readonly { readonly name: string; readonly value: string }[]
  readonly positionals: readonly string[]
}

const longNames: Readonly<Record<string, string>> = {
  A: 'user-agent',
  b: 'cookie',
  c: 'cookie-jar',
  D: 'dump-header',
  d: 'data',
  E: 'cert',
  e: 'referer',
  F: 'form',
  G: 'get',
  H: 'header',
  I: 'head',
  m: 'max-time',
  o: 'output',
  r: 'range',
  T: 'upload-file',
  u: 'user',
  w: 'write-out',
  X: 'request',
  x: 'proxy',
}

const dataFlags = ['data', 'data-ascii', 'data-binary', 'data-raw', 'data-urlencode', 'json']
const formFlags = ['form', 'form-string']
const requestFlags = ['request', 'url', 'header', 'user', 'user-agent', 'cookie', 'upload-file']

/** These are ignored, but their values could be mistaken for the URL. */
const ignoredFlags = [
  'cacert',
  'cert',
  'connect-timeout',
  'connect-to',
  'cookie-jar',
  'dump-header',
  'key',
  'max-time',
  'output',
  'proxy',
  'range',
  'referer',
  'resolve',
  'retry',
  'write-out',
]

/**
 * @param args      the words after `curl`
 * @param ownFlags  long names of further flags that take a value
 */
export function parseCurlCommand(args: readonly string[], ownFlags: readonly string[] = []): CurlCommand {
  const withValue = new Set([...dataFlags, ...formFlags, ...requestFlags, ...ignoredFlags, ...ownFlags])
  const flags: { name: string; value: string }[] = []
  const positionals: string[] = []
  const words = args.values()
  for (const word of words) {
    if (!word.startsWith('-')) positionals.push(word)
    else
      for (const [name, attached] of flagsIn(word, withValue))
        flags.push({ name, value: withValue.has(name) ? (attached ?? words.next().value ?? '') : '' })
  }
  return { flags, positionals }
}

type NamedFlag = readonly [name: string, attachedValue: string | undefined]

/** A word can have several short flags, and the value of the last one: `-sXPUT`. */
function flagsIn(word: string, withValue: ReadonlySet<string>): readonly NamedFlag[] {
  const [, longName, value] = /^--([^=]*)(?:=(.*))?$/s.exec(word) ?? []
  if (longName !== undefined) return [[longName, value]]
  const flags: NamedFlag[] = []
  for (let i = 1; i < word.length; i++) {
    const name = longNames[word.charAt(i)] ?? word.charAt(i)
    if (withValue.has(name)) return [...flags, [name, word.slice(i + 1) || undefined]]
    flags.push([name, undefined])
  }
  return flags
}

export function valuesOf({ flags }: CurlCommand, ...names: readonly string[]): string[] {
  return flags.filter(({ name }) => names.includes(name)).map(({ value }) => value)
}

function has(command: CurlCommand, ...names: readonly string[]): boolean {
  return valuesOf(command, ...names).length > 0
}

export function requestOf(command: CurlCommand): CurlRequest {
  const request = { method: methodOf(command), url: urlOf(command), headers: headersOf(command) }
  if (!has(command, ...dataFlags)) return { ...request, body: undefined }
  const text = dataOf(command)
  if (has(command, 'get')) {
    const url = request.url && `${request.url}${request.url.includes('?') ? '&' : '?'}${text}`
    return { ...request, url, body: undefined }
  }
  const type = has(command, 'json') ? 'application/json' : 'application/x-www-form-urlencoded'
  return { ...request, body: { type, text } }
}

function methodOf(command: CurlCommand): string {
  const named = valuesOf(command, 'request').at(-1)
  if (named) return named
  if (has(command, 'head')) return 'HEAD'
  if (has(command, 'upload-file')) return 'PUT'
  return has(command, ...dataFlags, ...formFlags) && !has(command, 'get') ? 'POST' : 'GET'
}

/** The value of an unknown flag looks like a positional, so one with a scheme is preferred. */
function urlOf(command: CurlCommand): string | undefined {
  const { positionals } = command
  return valuesOf(command, 'url')[0] ?? positionals.find((word) => word.includes('://')) ?? positionals.at(-1)
}

function headersOf(command: CurlCommand): string[] {
  return command.flags.flatMap(({ name, value }) => {
    if (name === 'header') return value
    if (name === 'user-agent') return `User-Agent: ${value}`
    if (name === 'user') return `Authorization: Basic ${base64Of(value)}`
    // Without `=`, the value is the name of a file.
    return name === 'cookie' && value.includes('=') ? `Cookie: ${value}` : []
  })
}

function base64Of(text: string): string {
  return btoa(String.fromCharCode(...new TextEncoder().encode(text)))
}

function dataOf({ flags }: CurlCommand): string {
  return flags
    .filter(({ name }) => dataFlags.includes(name))
    .map(({ name, value }) => (name === 'data-urlencode' ? urlEncoded(value) : value))
    .join('&')
}

/** curl encodes the text after the first `=`, or all of a text without one. */
function urlEncoded(field: string): string {
  const start = field.indexOf('=') + 1
  return field.slice(0, start).replace(/^=$/, '') + encodeURIComponent(field.slice(start).toWellFormed())
}
