// Parses a request that is pasted as a URL or as a curl command, and quotes arguments for a shell.
import { parseCurlCommand, requestOf } from '../../../base/http/curl-command.ts'

export interface PastedRequest {
  readonly method: string
  readonly url: string
  /** One header per line. */
  readonly headers: string
}

/** Returns undefined for other text. */
export function parseRequest(text: string): PastedRequest | undefined {
  const [, method = 'GET', url] = /^\s*(?:([a-z]+) +(?=http))?(https?:\/\/\S+)\s*$/i.exec(text) ?? []
  if (url && method !== 'curl') return { method: method.toUpperCase(), url, headers: '' }
  const [program, ...words] = splitWords(text.replace(/^\s*\$ /, ''))
  return program === 'curl' ? pastedCurl(words) : undefined
}

function pastedCurl(words: readonly string[]): PastedRequest | undefined {
  const { method, url, headers } = requestOf(parseCurlCommand(words))
  return url === undefined ? undefined : { method, url: withScheme(url), headers: headers.join('\n') }
}

/**
 * Splits a shell command into arguments. A single-line input has already replaced the line breaks after `\`
 * with spaces, or removed them.
 */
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

export function shellQuote(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`
}
