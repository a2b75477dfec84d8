// Reads a request that is pasted as a URL or as a curl command, and writes words for a shell.

export interface PastedRequest {
  readonly method: string
  readonly url: string
  /** One a line. */
  readonly headers: string
}

const headerFlags: Readonly<Record<string, (value: string) => string>> = {
  '-H --header': (line) => line,
  '-A --user-agent': (agent) => `User-Agent: ${agent}`,
  '-b --cookie': (cookie) => `Cookie: ${cookie}`,
  '-u --user': (login) =>
    `Authorization: Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(login)))}`,
}

const methodFlags = ['-X', '--request']
const bodyFlags = /^(-[dF]|--data.*|--json|--form)$/

/** Returns undefined for other text. */
export function parseRequest(text: string): PastedRequest | undefined {
  const [, method = 'GET', url] = /^\s*(?:([a-z]+) +(?=http))?(https?:\/\/\S+)\s*$/i.exec(text) ?? []
  if (url && method !== 'curl') return { method: method.toUpperCase(), url, headers: '' }
  const [program, ...words] = splitWords(text.replace(/^\s*\$ /, ''))
  return program === 'curl'
    ? parseCurl(words.flatMap((word) => /^(-[XH])(.+)$/s.exec(word)?.slice(1) ?? word))
    : undefined
}

function parseCurl(words: readonly string[]): PastedRequest | undefined {
  const headers: string[] = []
  const others: string[] = []
  let method: string | undefined
  for (let i = 0; i < words.length; i++) {
    const word = words[i] as string
    const header = Object.entries(headerFlags).find(([flags]) => flags.split(' ').includes(word))?.[1]
    if (header) headers.push(header(words[++i] ?? ''))
    else if (methodFlags.includes(word)) method = words[++i]
    else if (word === '-I' || word === '--head') method ??= 'HEAD'
    else if (bodyFlags.test(word) && ++i) method ??= 'POST'
    else if (!word.startsWith('-')) others.push(word)
  }
  const url = others.find((word) => word.includes('://')) ?? others.at(-1)
  return url === undefined
    ? undefined
    : { method: method ?? 'GET', url: withScheme(url), headers: headers.join('\n') }
}

/** A field of one line has turned the breaks of continued lines into blanks, or removed them. */
function splitWords(text: string): string[] {
  const words = text.replace(/\s\\\s/g, ' ').match(/(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^\s'"\\])+/gs) ?? []
  return words.map((word) =>
    word.replace(/'([^']*)'|"((?:\\.|[^"\\])*)"|\\(.)/gs, (_, single, double, escaped) => {
      return single ?? double?.replace(/\\(["\\$`])/g, '$1') ?? escaped
    }),
  )
}

export function withScheme(url: string): string {
  return /^[a-z]+:\/\//i.test(url.trim()) ? url.trim() : `http://${url.trim()}`
}

/** Returns a URL without its login, query and fragment. */
export function withoutSecrets(url: string): string {
  return url.replace(/[?#].*/s, '').replace(/(?<=:\/\/)[^/]*@/, '')
}

export function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`
}
