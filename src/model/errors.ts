// The messages and error bodies of Kong 3.9's Admin API (compared in admin-recordings.test.ts). Clients
// search them for certain words, so they are worded exactly as in Kong.

import type { Json, JsonObject } from '../base/json.ts'
import { Fault, type FaultRule, type Faults, type FaultValues, RecordFaults } from './fault.ts'
import { isMalformed } from './regex/regex.ts'
import { maskNotAllowedMessage } from './tables/masks.ts'
import { referenceNotAllowedMessage } from './tables/reference-text.ts'

export const hcvAlternativeHint = 'have Vault Agent write files for the fs vault (docs/guides/vault.md)'

export interface ErrorResponse {
  readonly status: number
  readonly body: JsonObject
}

const wordCharacters = "allowed characters are A-Z, a-z, 0-9, '_', and '-'"

const messages: { readonly [Rule in FaultRule]: (...values: FaultValues[Rule]) => string } = {
  required: () => 'required field missing',
  'unknown-field': () => 'unknown field',
  type: (expected) => `expected ${/^[aeiou]/.test(expected) ? 'an' : 'a'} ${expected}`,
  equal: (value) => `value must be ${value}`,
  'not-equal': (value) => `value must not be ${value}`,
  'one-of': (values) => `expected one of: ${values.join(', ')}`,
  'not-one-of': (values) => `must not be one of: ${values.join(', ')}`,
  between: (least, most) => `value should be between ${least} and ${most}`,
  'greater-than': (bound) => `value must be greater than ${bound}`,
  'length-equal': (length) => `length must be ${length}`,
  'length-min': (length) => `length must be at least ${length}`,
  'length-max': (length) => `length must be at most ${length}`,
  'starts-with': (start) => `should start with: ${start}`,
  pattern: (value) => `invalid value: ${value}`,
  contains: (value) => `expected to contain: ${value}`,
  'exclusive-sets': (sets) =>
    `these sets are mutually exclusive: ${sets.map((set) => `(${quote(set)})`).join(', ')}`,
  timestamp: () => 'expected a valid timestamp',
  uuid: () => 'expected a valid UUID',
  regex: (value) => `not a valid regex: ${value}`,
  'missing-primary-key': () => 'missing primary key',
  alias: (alias, deprecatedValue, field, newValue) =>
    'both deprecated and new field are used but their values mismatch: ' +
    `${alias} = ${deprecatedValue} vs ${field} = ${newValue}`,
  'unresolved-reference': (entity, field, value) =>
    `the foreign key cannot be resolved with '${keyText({ [field]: value })}' for an existing '${entity}' entity`,
  plugin: (text) => text,

  'at-least-one': (fields, isUpdate) =>
    `${isUpdate ? 'when updating, ' : ''}at least one of these fields must be non-empty: ${quote(fields)}`,
  'exactly-one': (fields) => `exactly one of these fields must be non-empty: ${quote(fields)}`,
  'one-or-none': (fields) => `only one or none of these fields must be set: ${quote(fields)}`,
  'all-or-none': (fields) => `all or none of these fields must be set: ${quote(fields)}`,
  distinct: (fields) => `values of these fields must be distinct: ${quote(fields)}`,
  condition: (field) => `failed conditional validation given value of field '${field}'`,

  name: (value) =>
    `invalid value '${value}': the only accepted ascii characters are alphanumerics or ., -, _, and ~`,
  tag: (value) =>
    `invalid tag '${value}': expected printable ascii (except \`,\` and \`/\`) or valid utf-8 sequences`,
  host: (value) => `invalid value: ${value}`,
  hostname: (value) => `invalid hostname: ${value}`,
  ipv4: (value) => `invalid ipv4 address: ${value}`,
  ipv6: (value) => `invalid ipv6 address: ${value}`,
  'ip-range': (value) => `invalid ip or cidr range: '${value}'`,
  'host-with-port': () => 'must not have a port',
  'port-number': () => 'invalid port number',
  'host-is-ip': () => 'must not be an IP',
  'sni-wildcards': () => 'only one wildcard must be specified',
  'sni-wildcard-place': () => 'wildcard must be leftmost or rightmost character',
  'host-wildcards': () => 'invalid wildcard: must have at most one wildcard',
  'host-wildcard-place': () => 'invalid wildcard: must be placed at leftmost or rightmost label',
  'empty-segments': () => 'must not have empty segments',
  'path-characters': (path) =>
    `invalid path: '${path}' (characters outside of the reserved list of RFC 3986 found)`,
  'url-encoding': (value) => `invalid url-encoded value: '${value}'`,
  'route-path-start': () => 'should start with: / (fixed path) or ~/ (regex path)',
  'route-path-form': (normal) => `non-normalized path, consider use '${normal}' instead`,
  'route-regex': (regex, reason) =>
    `invalid regex: '${regex}' (${isMalformed(regex, reason) ? 'PCRE returned' : 'Troop cannot run it'}: ${reason})`,
  'not-with-expression': (field) => `cannot set '${field}' with 'expression'`,
  'priority-without-expression': () => "cannot set 'priority' without 'expression'",
  'route-expression': (reason) => `Router Expression failed validation: ${reason}`,
  'header-name': (name) => `bad header name '${name}', ${wordCharacters}`,
  'cookie-name': (name) => `bad cookie name '${name}', ${wordCharacters}`,
  'host-header': () => "cannot contain 'host' header, which must be specified in the 'hosts' attribute",
  'upstream-name-ip': (name) => `Invalid name ('${name}'); no ip addresses allowed`,
  'upstream-name-port': (name) => `Invalid name ('${name}'); no port allowed`,
  'upstream-name': (name) => `Invalid name ('${name}'); must be a valid hostname`,
  target: (value) => `Invalid target ('${value}'); not a valid hostname or ip address`,
  certificate: (reason) => `invalid certificate: x509.new: ${reason}`,
  key: (reason) => `invalid key: pkey.new: ${reason}`,
  'several-certificates': () => 'please submit only one certificate at a time',
  'certificate-expired': () => 'certificate expired, "Not After" time is in the past',
  'no-authority': () =>
    'certificate does not appear to be a CA because it is missing the "CA" basic constraint',
  jwk: () => 'could not load JWK, likely not a valid key',
  pem: (kind) => `could not load ${kind} key`,

  protocol: (name) => `unknown type: ${name ?? 'nil'}`,
  'protocols-refuse': (field, protocols) =>
    `cannot set '${field}' when 'protocols' is ${alternatives(protocols)}`,
  matcher: (fields, protocols) =>
    `must set one of ${quote(fields)} when 'protocols' is ${alternatives(protocols)}`,
  'passthrough-snis': () => "must set snis when 'protocols' is 'tls_passthrough'",
  'protocols-without-snis': () =>
    "'snis' can only be set when 'protocols' is 'grpcs', 'https', 'tls' or 'tls_passthrough'",
  'key-pair': () => 'certificate does not match key',
  'pem-pair': () => 'public key does not match private key',
  'jwk-kid': () => 'kid in jwk.kid must be equal to keys.kid',
  'same-key-type': () =>
    'certificate and alternative certificate need to have different type (e.g. RSA and ECDSA), ' +
    'the provided certificates were both of the same type',
  'plugin-name': (name) => `plugin '${name}' not enabled; add it to the 'plugins' configuration property`,
  'secret-reference': () => referenceNotAllowedMessage,
  'secret-mask': () => maskNotAllowedMessage,
  'partial-reference': () => 'a vault reference must be the whole value, such as {vault://env/name}',
  'secret-placeholder': () =>
    'this placeholder was not substituted and would be used literally as the secret',
  'vault-name': (name) =>
    `vault '${name}' is not installed${name === 'hcv' ? `: ${hcvAlternativeHint}` : ''}`,
  'sni-repeated': (name) => `${name} is duplicated`,
  'sni-taken': (name, certificate) => `${name} already associated with existing certificate '${certificate}'`,
  'route-protocols': () => "must match the associated route's protocols",
  'service-protocols': () =>
    "must match the protocols of at least one route pointing to this Plugin's service",
}

export function faultMessage<Rule extends FaultRule>({ rule, values }: Fault<Rule>): string {
  return messages[rule](...values)
}

/** Code 2: the input is invalid. */
export function schemaViolation(issues: RecordFaults): ErrorResponse {
  const parts = messageParts(issues)
  const count = parts.length === 1 ? 'schema violation' : `${parts.length} schema violations`
  return entityError(400, 2, 'schema violation', `${count} (${parts.join('; ')})`, toJson(issues))
}

/** Code 13: a reference by name matches no entity. */
export function unresolvedReference(issues: RecordFaults): ErrorResponse {
  const message = `foreign key unresolved (${messageParts(issues).join('; ')})`
  return entityError(400, 13, 'foreign keys unresolved', message, toJson(issues))
}

/** Code 1: the id in a URL is not a UUID. */
export function invalidPrimaryKey(): ErrorResponse {
  const fields = { id: faultMessage(new Fault('uuid')) }
  return entityError(400, 1, 'invalid primary key', `invalid primary key: '${keyText(fields)}'`, fields)
}

/** Code 3: the id is taken. */
export function primaryKeyViolation(id: string): ErrorResponse {
  return entityError(400, 3, 'primary key violation', `primary key violation on key '${keyText({ id })}'`, {
    id,
  })
}

/** Code 4: the row that `field` refers to does not exist. */
export function foreignKeyViolation(field: string, reference: string, id: string): ErrorResponse {
  const message = `the foreign key '${keyText({ id })}' does not reference an existing '${reference}' entity.`
  return entityError(400, 4, 'foreign key violation', message, { [field]: { id } })
}

/** Code 4, for a row that cannot be deleted while rows of `by` refer to it. */
export function stillReferenced(entity: string, by: string): ErrorResponse {
  const message = `an existing '${by}' entity references this '${entity}' entity`
  return entityError(400, 4, 'foreign key violation', message, { '@referenced_by': by })
}

/**
 * Code 5.
 * @param values  of the fields that are unique together
 */
export function uniqueViolation(values: JsonObject): ErrorResponse {
  const message = `UNIQUE violation detected on '${keyText(values)}'`
  return entityError(409, 5, 'unique constraint violation', message, values)
}

/**
 * Code 6.
 * @param key  the id, or the unique field that was looked up
 */
export function notFound(key: JsonObject): ErrorResponse {
  const by = 'id' in key ? 'primary key ' : ''
  return entityError(404, 6, 'not found', `could not find the entity with ${by}'${keyText(key)}'`, key)
}

/** Code 10: the name in a URL is not a valid value of the field. */
export function invalidUniqueField(field: string, issue: Fault): ErrorResponse {
  return { status: 400, body: { code: 10, name: `invalid unique ${field}`, message: faultMessage(issue) } }
}

/** Code 11: an invalid option of a list or write request. */
export function invalidOption(option: string, text: string): ErrorResponse {
  const message = `invalid option (${option}: ${text})`
  return { status: 400, body: { code: 11, name: 'invalid options', message, options: { [option]: text } } }
}

function entityError(
  status: number,
  code: number,
  name: string,
  message: string,
  fields: Json,
): ErrorResponse {
  return { status, body: { code, name, message, fields } }
}

function toJson(issues: Faults | null): Json {
  if (issues === null) return null
  if (issues instanceof Fault) return faultMessage(issues)
  if (!(issues instanceof RecordFaults)) return issues.map(toJson)
  const { fields, whole } = issues
  return Object.fromEntries([
    ...(whole.length > 0 ? [['@entity', whole.map(faultMessage)] as const] : []),
    ...[...fields].map(([name, issue]) => [name, toJson(issue)] as const),
  ])
}

/**
 * Returns one part for each issue in the first two levels. Deeper issues are printed as a multi-line Lua
 * table, as in Kong.
 */
export function messageParts({ fields, whole }: RecordFaults): string[] {
  const fieldParts = sorted(fields).flatMap(([name, issue]) =>
    issue instanceof Fault
      ? [`${name}: ${faultMessage(issue)}`]
      : members(issue).map(([inner, deeper]) => {
          const text = deeper instanceof Fault ? faultMessage(deeper) : printTable(deeper, '')
          return `${name}.${inner}: ${text}`
        }),
  )
  return [...whole.map(faultMessage), ...fieldParts]
}

type Member = readonly [name: string | number, fault: Faults | readonly Fault[]]

/** Returns a record's issues by field name, or a list's by 1-based index. Valid elements are omitted. */
function members(issues: Exclude<Faults, Fault>): Member[] {
  if (issues instanceof RecordFaults) {
    const whole: Member[] = issues.whole.length > 0 ? [['@entity', issues.whole]] : []
    return [...whole, ...sorted(issues.fields)]
  }
  return issues.flatMap((issue, at) => (issue === null ? [] : [[at + 1, issue] as const]))
}

function printTable(issues: Exclude<Faults, Fault>, indent: string): string {
  const inner = `${indent}  `
  const lines = members(issues).map(([name, issue], at) => {
    const value = issue instanceof Fault ? JSON.stringify(faultMessage(issue)) : printTable(issue, inner)
    return `${inner}${tableKey(name, at)}${value}`
  })
  return `{\n${lines.join(',\n')}\n${indent}}`
}

/** As in Lua, consecutive elements from index 1 have no key. */
function tableKey(name: string | number, at: number): string {
  if (name === at + 1) return ''
  if (typeof name === 'number') return `[${name}] = `
  return /^[A-Za-z_]\w*$/.test(name) ? `${name} = ` : `["${name}"] = `
}

/** `{id="…",name=null}`: how messages show keys. */
function keyText(value: Json): string {
  if (typeof value === 'string') return `"${value}"`
  if (typeof value !== 'object' || value === null) return String(value)
  if (Array.isArray(value)) return `{${value.map(keyText).join(',')}}`
  const entries = Object.entries(value).sort(byName)
  return `{${entries.map(([name, member]) => `${name}=${keyText(member)}`).join(',')}}`
}

function sorted<T>(fields: ReadonlyMap<string, T>): [string, T][] {
  return [...fields].sort(byName)
}

function byName([a]: readonly [string, unknown], [b]: readonly [string, unknown]): number {
  return a < b ? -1 : 1
}

function quote(names: readonly string[]): string {
  return names.map((name) => `'${name}'`).join(', ')
}

/** `'tcp', 'tls' or 'udp'` */
function alternatives(names: readonly string[]): string {
  const quoted = names.map((name) => `'${name}'`)
  const last = quoted.pop() ?? ''
  return quoted.length > 0 ? `${quoted.join(', ')} or ${last}` : last
}
