// Parses the settings and files that contain admin tokens. An invalid line in a file causes a warning and
// grants no access. Rejecting the entire file instead would leave tokens valid that the same edit has
// removed.
import { parseAdminToken } from '../base/admin-token.ts'
import { splitList } from '../base/list.ts'
import type { ConfigIssue } from './errors.ts'
import { parseListFile } from './list-file.ts'
import { type SettingName, settings, type Values } from './settings.ts'
import { isEmptyToken, isUnfilled } from './unfilled.ts'

const tokenSettings = ['admin_api_token', 'admin_api_tokens', 'admin_api_read_tokens'] as const

type TokenSetting = (typeof tokenSettings)[number]

export interface TokenFile {
  readonly value: Values[TokenSetting]
  /** The warnings quote nothing from the file, since any part of a bad line can be a secret. */
  readonly warnings: readonly string[]
}

/**
 * The recommended minimum token length. That many random hex digits have 64 bits, which nobody guesses over a
 * network.
 */
const advisedLength = 16

export function isTokenSetting(name: SettingName): name is TokenSetting {
  return tokenSettings.some((setting) => setting === name)
}

/** Returns the tokens of all settings, starting with the tokens that can write. */
export function allTokens(values: Values): string[] {
  return tokenSettings.flatMap((name) => values[name] ?? [])
}

/** A file of tokens turns authentication on, even if it is empty. */
export function requiresToken(values: Values): boolean {
  return allTokens(values).length > 0 || tokenSettings.some((name) => values[`${name}_file`] !== undefined)
}

/**
 * `enforce_rbac` requires a token with which the first user can be added. The token file may be empty, so
 * that the token can be revoked later.
 */
export function rbacIssues(values: Values): ConfigIssue[] {
  const isSet = (name: TokenSetting) => [values[name] ?? [], values[`${name}_file`] ?? []].flat().length > 0
  if (!values.enforce_rbac || isSet('admin_api_token') || isSet('admin_api_tokens')) return []
  return [
    {
      property: 'enforce_rbac',
      reason:
        'requires a token for adding the first user, and for access when Postgres or the issuer is ' +
        'unavailable',
      remedy: 'set admin_api_token or admin_api_token_file',
    },
  ]
}

/** Returns warnings about weak or malformed tokens that are not from a file. */
export function tokenWarnings(values: Values): ConfigIssue[] {
  const direct = tokenSettings.filter((name) => values[`${name}_file`] === undefined)
  return direct.flatMap((property) =>
    findWeaknesses([values[property] ?? []].flat()).map((reason) => ({ property, reason })),
  )
}

/** Returns the value of `setting` that grants no access. */
export function withoutTokens(setting: TokenSetting, reason: string): TokenFile {
  const value = settings[setting].type === 'list' ? [] : undefined
  return { value, warnings: [`the file grants no access: ${reason}`] }
}

export function parseTokenFile(setting: TokenSetting, bytes: Buffer): TokenFile {
  const isList = settings[setting].type === 'list'
  const lines = parseListFile(bytes)
  if (lines.length === 0) return withoutTokens(setting, 'it contains no token')
  if (!isList && lines.length > 1)
    return withoutTokens(setting, 'it has several lines, which requires admin_api_tokens_file')
  const tokens: string[] = []
  const warnings: string[] = []
  for (const { number, text } of lines) {
    const entries = (isList ? splitList(text.replace(/,#.*/s, '')) : [text]).map(joinName)
    const mistake = entries.map(findMistake).find((found) => found !== undefined)
    if (mistake) {
      warnings.push(`line ${number} grants no access: ${mistake}`)
    } else {
      tokens.push(...entries)
      warnings.push(...findWeaknesses(entries).map((weakness) => `line ${number} ${weakness}`))
    }
  }
  return { value: isList ? tokens : tokens[0], warnings }
}

/** Removes the whitespace around the colon after a name. */
function joinName(entry: string): string {
  const joined = entry.replace(/\s*:\s*/, ':')
  return parseAdminToken(joined).name === undefined ? entry : joined
}

const mistakes: readonly (readonly [pattern: RegExp, reason: string])[] = [
  [/\0/, 'it is not saved as UTF-8'],
  [/:$/, 'no token follows the colon'],
  [/\s/, 'names and tokens cannot contain spaces, and comments must begin with #'],
  [/[^\x21-\x7e]/, 'names and tokens can only contain visible ASCII characters'],
  // Examples: `//carl:token`, `;carl:token`, `[payments]`, `-----`.
  [/^(\/\/|;)[\w.@+-]+:|^\[[\w.-]+\]$|^[-=_*/;]+$/, 'comments and headings must begin with #'],
]

function findMistake(entry: string): string | undefined {
  if (isUnfilled(entry, 'token'))
    return 'it contains a placeholder or a reference instead of the token itself'
  const mistake = mistakes.find(([pattern]) => pattern.test(entry))?.[1]
  return mistake ?? (isEmptyToken(entry) ? 'its token is empty' : undefined)
}

function findWeaknesses(entries: readonly string[]): string[] {
  const tokens = entries.map(parseAdminToken)
  const weaknesses: string[] = []
  if (tokens.some(({ secret }) => secret.length < advisedLength))
    weaknesses.push(`has a token of fewer than ${advisedLength} characters, which can be guessed`)
  if (tokens.some(({ name, secret }) => name === undefined && secret.includes(':')))
    weaknesses.push('has no word or email address before the colon, so the whole string is the token')
  return weaknesses
}
