// Replaces each `KONG_NGINX_<BLOCK>_INCLUDE` with the variables that its files stand for, so that one table
// judges both. An include that cannot be read completely stays, with a refusal.
import { globSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { codeOf } from '../../base/errors.ts'
import { decoderFor } from '../../base/text-decoding.ts'
import type { KongVariable } from './kong-env.ts'
import { parseStatements, parseValue, type Statement, unquote } from './nginx-syntax.ts'

const includeVariable =
  /^(KONG_NGINX_(?:MAIN|HTTP|PROXY|LOCATION|ADMIN|STATUS|S?UPSTREAM|STREAM|SPROXY)_)INCLUDE$/

/** Further statements of these directives follow in the same variable, as they would in Kong. */
const repeatable = ['lua_shared_dict', 'set', 'map', 'geo', 'log_format', 'env']

/** Without `ssl_verify_client`, the values of these directives are not validated. */
const singleValued = /^ssl_(client_certificate|trusted_certificate|verify_depth)$/

interface Directive extends Omit<Statement, 'line'> {
  readonly origin: string
}

class IncludeUnusable extends Error {
  override readonly name = 'IncludeUnusable'
  readonly origin: string

  constructor(reason: string, origin: string) {
    super(reason)
    this.origin = origin
  }
}

/**
 * @param variables  each name at most once
 * @param prefix  where relative paths start
 */
export async function expandIncludes(
  variables: readonly KongVariable[],
  prefix: string,
): Promise<KongVariable[]> {
  const all = new Map(variables.map((one) => [one.variable, one]))
  for (const include of variables) {
    const [, block] = includeVariable.exec(include.variable) ?? []
    if (!block || include.text.trim() === '') continue
    try {
      const directives = await readInclude(include, prefix)
      all.delete(include.variable)
      if (directives.length === 0)
        all.set(include.variable, { ...include, effect: { warning: 'includes no directives' } })
      for (const directive of directives) {
        const variable = block + directive.name.toUpperCase()
        all.set(variable, variableOf(variable, directive, all.get(variable)))
      }
    } catch (error) {
      if (!(error instanceof IncludeUnusable)) throw error
      const refusal = { reason: error.message, remedy: 'see docs/reference/kong-variables.md#included-files' }
      all.set(include.variable, { ...include, origin: error.origin, effect: { refusal } })
    }
  }
  return [...all.values()]
}

function variableOf(
  variable: string,
  { name, tokens, origin }: Directive,
  earlier?: KongVariable,
): KongVariable {
  const text = tokens.length === 1 ? unquote(tokens[0] as string) : tokens.join(' ')
  // An empty variable would count as unset, and so drop a directive such as `internal`.
  if (text.trim() === '') throw new IncludeUnusable('has a directive without a value', origin)
  if (singleValued.test(name) && tokens.length > 1) throw new IncludeUnusable('lacks a semicolon', origin)
  if (!earlier?.text.trim()) return { variable, text, origin }
  if (repeatable.includes(name)) return { ...earlier, text: `${earlier.text}; ${name} ${text}` }
  return { ...earlier, repeatedAt: earlier.repeatedAt ?? origin }
}

/** The variable itself may have several statements, as in `a.conf; include b.conf`. */
async function readInclude({ text, origin }: KongVariable, prefix: string): Promise<Directive[]> {
  const statements = parseValue('include', text)
  if ('reason' in statements) throw new IncludeUnusable(statements.reason, origin)
  const files: Directive[][] = []
  for (const { name, tokens } of statements) {
    if (name !== 'include') files.push([{ name, tokens, origin }])
    else if (tokens.length !== 1) throw new IncludeUnusable('must be one path or pattern', origin)
    else
      for (const path of await findFiles(resolve(prefix, unquote(tokens[0] as string))))
        files.push(await read(path))
  }
  return files.flat()
}

async function findFiles(pattern: string): Promise<string[]> {
  const wildcard = pattern.search(/[*?[]/)
  if (wildcard < 0) return [pattern]
  // `glob` skips a directory that it cannot read, although nginx, as root, may have read it.
  const folder = dirname(pattern.slice(0, wildcard + 1))
  await readdir(folder).catch((error) => {
    if (codeOf(error) !== 'ENOENT') throw new IncludeUnusable('the directory cannot be read', folder)
  })
  return globSync(pattern).sort()
}

async function read(path: string): Promise<Directive[]> {
  const bytes = await readFile(path).catch((error) => {
    const reason = codeOf(error) === 'ENOENT' ? 'there is no such file' : 'the file cannot be read'
    throw new IncludeUnusable(reason, path)
  })
  const statements = parseStatements(decoderFor(bytes).decode(bytes))
  if ('reason' in statements) throw new IncludeUnusable(statements.reason, `${path}:${statements.line}`)
  return statements.map(({ name, tokens, line }) => {
    const origin = `${path}:${line}`
    if (name === 'include') throw new IncludeUnusable('has a nested include', origin)
    // Invalid bytes have become U+FFFD. They are harmless only in comments.
    if (tokens.join().includes('\ufffd')) throw new IncludeUnusable('is not saved as UTF-8', origin)
    return { name, tokens, origin }
  })
}
