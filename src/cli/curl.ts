// Reads a curl command, so that `troop explain` can stand before it.
import { parseArgs } from 'node:util'

const word = { type: 'string' } as const
const words = { type: 'string', multiple: true } as const

const flags = {
  request: { ...word, short: 'X' },
  header: { ...words, short: 'H' },
  data: { ...words, short: 'd' },
  'data-raw': words,
  'data-binary': words,
  json: words,
  user: { ...word, short: 'u' },
  'user-agent': { ...word, short: 'A' },
  cookie: { ...word, short: 'b' },
  head: { type: 'boolean', short: 'I' },
  url: word,
  // Of troop; curl has none of these names.
  consumer: word,
  from: word,
  admin: word,
  'exit-code': { type: 'boolean' },
  // Ignored, but their values could be mistaken for the URL.
  cert: { ...word, short: 'E' },
  'cookie-jar': { ...word, short: 'c' },
  'dump-header': { ...word, short: 'D' },
  form: { ...words, short: 'F' },
  'max-time': { ...word, short: 'm' },
  output: { ...word, short: 'o' },
  proxy: { ...word, short: 'x' },
  range: { ...word, short: 'r' },
  referer: { ...word, short: 'e' },
  'upload-file': { ...word, short: 'T' },
  'write-out': { ...word, short: 'w' },
  cacert: word,
  key: word,
  'connect-timeout': word,
  'connect-to': word,
  'data-urlencode': words,
  resolve: word,
  retry: word,
} as const

/**
 * Returns the arguments of `troop explain` for the same request.
 * @param args  those of curl, and flags of troop that curl does not have
 */
export function explainArguments(args: readonly string[]): string[] {
  const { values, positionals } = parseArgs({ args: [...args], options: flags, strict: false })
  const list = (name: keyof typeof flags) => [values[name] ?? []].flat().map(String)
  const data = (['data', 'data-raw', 'data-binary', 'json'] as const).flatMap(list)
  const type = values.json ? 'application/json' : 'application/x-www-form-urlencoded'
  const [method] = [...list('request'), ...(values.head ? ['HEAD'] : []), data.length > 0 ? 'POST' : 'GET']
  const [url] = [
    ...list('url'),
    ...positionals.filter((one) => one.includes('://')),
    ...positionals.toReversed(),
  ]
  const headers = [
    ...(data.length > 0 ? [`Content-Type: ${type}`] : []),
    ...list('user').map((user) => `Authorization: Basic ${Buffer.from(user).toString('base64')}`),
    ...list('user-agent').map((agent) => `User-Agent: ${agent}`),
    // Without `=`, it is the name of a file.
    ...list('cookie').flatMap((cookie) => (cookie.includes('=') ? `Cookie: ${cookie}` : [])),
    ...list('header'),
  ]
  return [
    method as string,
    ...(url === undefined ? [] : [url]),
    ...headers.flatMap((header) => ['--header', header]),
    ...(data.length > 0 ? ['--data', data.join('&')] : []),
    ...(['consumer', 'from', 'admin'] as const).flatMap((name) =>
      list(name).flatMap((value) => [`--${name}`, value]),
    ),
    ...(values['exit-code'] ? ['--exit-code'] : []),
  ]
}
