// Splits text in the syntax of nginx.conf into statements.

export interface Statement {
  /** In lower case. */
  readonly name: string
  /** The arguments as they are written, followed by the tokens of a block. */
  readonly tokens: readonly string[]
  readonly line: number
}

/** The reason never quotes the text, which may contain a secret. */
export interface SyntaxFault {
  readonly reason: string
  readonly line: number
}

/** `#`, quotes and `}` are special only at the start of a token, and `${` begins a variable. */
const tokenPattern =
  /\s+|#[^\r\n]*|[;{}]|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|(?!["'])(?:\\.|\$\{|[^\s;{])+/gsy

/** These blocks contain data. The others contain directives or Lua code, which Troop cannot run. */
const dataBlocks = ['map', 'geo', 'types']

/** These directives have lists of plain words, each of which Troop validates. */
const wordLists = ['gzip_proxied', 'proxy_next_upstream']

export function parseStatements(text: string): Statement[] | SyntaxFault {
  const statements: Statement[] = []
  let words: string[] = []
  let [line, firstLine, lastLine, end, isInBlock] = [1, 1, 1, 0, false]
  for (const [token] of text.matchAll(tokenPattern)) {
    end += token.length
    line += token.match(/\r\n?|\n/g)?.length ?? 0
    if (/^[\s#]/.test(token)) continue
    if (words.length === 0) firstLine = line
    const name = (words[0] ?? token).toLowerCase()
    if (!/^\w+$/.test(name)) return { line, reason: 'has no directive where one must begin' }
    if (token === '{' && (isInBlock || !dataBlocks.includes(name)))
      return { line: firstLine, reason: 'has a block that Troop cannot run, and that may restrict access' }
    if (token === '}' && !isInBlock) return { line, reason: 'has an unexpected "}"' }
    // An ignored directive would otherwise swallow the next one, which may protect something.
    const hasValue = words.length > (name === 'set' ? 2 : 1) && !wordLists.includes(name)
    if (!isInBlock && hasValue && line > lastLine && /^[a-z]\w*$/.test(token))
      return { line: lastLine, reason: 'lacks a semicolon, or needs quotes around the word on the next line' }
    lastLine = line
    if (token !== ';' || isInBlock) words.push(token)
    isInBlock = token === '{' || (isInBlock && token !== '}')
    if (isInBlock || (token !== ';' && token !== '}')) continue
    statements.push({ name, tokens: words.slice(1), line: firstLine })
    words = []
  }
  if (end < text.length) return { line, reason: 'has a quote that is not closed' }
  return words.length === 0 ? statements : { line: firstLine, reason: 'has a directive that does not end' }
}

/** Parses the value of a variable. Kong writes it between the directive's name and a semicolon. */
export function parseValue(directive: string, text: string): Statement[] | SyntaxFault {
  return parseStatements(`${directive} ${text.replace(/;\s*$/, '')};`)
}

const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' }

/** Returns an argument as nginx reads it. */
export function unquote(token: string): string {
  return token
    .replace(/^(["'])(.*)\1$/s, '$2')
    .replace(/\\(["'\\nrt])/g, (_, char: string) => escapes[char] ?? char)
}
