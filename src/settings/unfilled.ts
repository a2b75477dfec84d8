// Resolves or rejects "unfilled" values: template placeholders such as `${TOKEN}` and vault references that
// were not substituted. Settings from all sources are checked, because such a value must never be used as a
// secret: anyone who can read the settings knows it.
import { parseAdminToken } from '../base/admin-token.ts'
import { isObject } from '../base/json.ts'
import { splitList } from '../base/list.ts'
import { isPlaceholder, looksLikePlaceholder } from '../base/placeholder.ts'
import type { ConfigIssue } from './errors.ts'
import { isReference, type ReferenceSources, resolveReference } from './references.ts'
import type { Setting, ValueFormat } from './setting.ts'
import { type SettingName, settings } from './settings.ts'
import { parseSignInJson } from './sign-in-conf.ts'
import type { ParsedSource, SettingRejection } from './source.ts'

/** A real secret can contain `$` and braces, so the kind of a value decides which parts of it are checked. */
export type ValueKind = 'plain' | 'password' | 'token' | 'url'

const kindsByForm: Partial<Record<ValueFormat, ValueKind>> = {
  token: 'token',
  'postgres-url': 'url',
  'replica-url': 'url',
  'proxy-url': 'url',
}

const placeholder = String.raw`(?:\$\{[A-Za-z_][\w.]*(?:[:?-][^}]*)?\}|\$\([A-Z_]\w*\)|\$?\{\{[^{}]+\}\}|<no value>)`

/** A random token is very unlikely to contain the start of a variable with such a long name. */
const longVariable = String.raw`\$\{[A-Z][A-Z\d_]{4,}[:?}-]`
const bareVariable = String.raw`\$[A-Z][A-Z\d]*(?:_[A-Z\d]+)+`

/**
 * These patterns find placeholders inside a value, while `isPlaceholder` tests the entire value. Go's
 * templates print `<no value>`.
 */
const unfilledParts: Readonly<Record<ValueKind, RegExp>> = {
  plain: RegExp(String.raw`${placeholder}|^\$[A-Z_][A-Z\d_]*(?:$|/)|\{vault:`),
  // `admin_gui_auth_conf` is a secret that also contains URLs, so those are checked too.
  password: RegExp(`^<no value>$|^https?://.*${placeholder}`),
  token: RegExp(String.raw`(?:^|:)["']?(?:${placeholder}|${bareVariable})["']?$|${longVariable}|\{vault:`),
  url: RegExp(String.raw`(?:^|[:/@=,])${placeholder}(?:$|[:/@?&,\s])|\{vault:`),
}

export function kindOf(name: SettingName): ValueKind {
  const setting: Setting = settings[name]
  if (!setting.secret) return 'plain'
  const form = setting.type === 'list' ? setting.items : setting.type === 'text' ? setting.form : undefined
  return (form && kindsByForm[form]) ?? 'password'
}

export function isUnfilled(text: string, kind: ValueKind): boolean {
  // `docker run --env-file` keeps the quotes around a value.
  const bare = text.trim().replace(/^(["'])(.*)\1$/s, '$2')
  return isPlaceholder(bare) || bare.startsWith('{vault:') || unfilledParts[kind].test(bare)
}

/** envsubst turns `ci:${TOKEN}` into `ci:`, and `"${TOKEN}"` into `""`, if the variable is not set. */
export function isEmptyToken(text: string): boolean {
  const filler = 'x'
  return text !== '' && parseAdminToken(text.replace(/["'\s]/g, '') + filler).secret === filler
}

/**
 * Returns the string, or the value to which it refers. A rejection never quotes the string.
 * @param sources  undefined if references are not allowed
 */
export function fillText(
  text: string,
  kind: ValueKind,
  sources?: ReferenceSources,
): string | SettingRejection {
  const { name, secret } = kind === 'token' ? parseAdminToken(text) : { name: undefined, secret: text }
  const value = sources && isReference(secret) ? resolveReference(secret.trim(), sources) : secret
  if (typeof value !== 'string') return value
  const filled = name === undefined ? value : `${name}:${value}`
  if (kind === 'token' && isEmptyToken(filled))
    return {
      reason: 'has an empty token',
      remedy: 'set the variable that should provide it, or remove the entry',
    }
  if (!isUnfilled(filled, kind)) return filled
  const reason = filled.includes('{vault:')
    ? 'contains a vault reference, which is not resolved here'
    : 'contains an unfilled placeholder'
  const alternative = kind === 'plain' ? '' : ', or specify its file in the setting that ends in _file'
  return { reason, remedy: `use the value itself${alternative}` }
}

/** Like `fillText`, for each string in the unparsed value of a setting. */
export function fillValue(
  name: SettingName,
  raw: unknown,
  sources?: ReferenceSources,
): { readonly raw: unknown } | SettingRejection {
  const { type } = settings[name]
  let rejection: SettingRejection | undefined
  const fill = (value: unknown, from: ReferenceSources | undefined): unknown => {
    if (Array.isArray(value)) return value.map((element) => fill(element, from))
    if (isObject(value))
      return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, fill(member, from)]))
    if (typeof value !== 'string') return value
    const filled = fillText(value, kindOf(name), from)
    if (typeof filled !== 'string') rejection ??= filled
    return filled
  }
  /** A single string can contain an entire list or mapping. */
  const fillParts = (value: unknown, from?: ReferenceSources): unknown => {
    if (typeof value !== 'string') return fill(value, from)
    if (type === 'list') return (fill(splitList(value), from) as unknown[]).join()
    return fill(type === 'sign-in' ? (parseSignInJson(value) ?? value) : value, from)
  }
  const filled = fillParts(raw, sources)
  // The value of a reference may have unfilled parts of its own.
  if (sources) fillParts(filled)
  return rejection ?? { raw: filled }
}

/**
 * Resolves the references in all settings of a source. A rejected setting is only marked and is not an error
 * yet, since a later source may override it.
 */
export function fillSource(source: ParsedSource, sources: ReferenceSources): ParsedSource {
  const given = source.given.map((one) => {
    const setting: Setting = settings[one.name]
    if (setting.type === 'ignored') return one
    // `keyring_keys` must not use references: entities can refer to the same variables and files, so an
    // administrator could read the keys.
    const allowsReferences = setting.secret && one.name !== 'keyring_keys'
    const outcome = fillValue(one.name, one.raw, allowsReferences ? sources : undefined)
    return 'raw' in outcome ? { ...one, ...outcome } : { ...one, refusal: outcome }
  })
  return { ...source, given }
}

/** Warns about secrets such as `$SECRET`, which look like placeholders but may be intended literally. */
export function suspiciousSecretWarnings(values: Readonly<Record<SettingName, unknown>>): ConfigIssue[] {
  const names = Object.keys(settings) as SettingName[]
  const isSuspicious = (text: unknown) =>
    typeof text === 'string' && looksLikePlaceholder(parseAdminToken(text).secret)
  return names
    .filter((name) => kindOf(name) !== 'plain' && name !== 'apply_text')
    .filter((name) => [values[name]].flat().some(isSuspicious))
    .map((property) => ({
      property,
      reason: 'looks like a placeholder, but is used literally as the secret',
    }))
}
