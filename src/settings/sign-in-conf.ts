// Parses `admin_gui_auth_conf`, the OpenID Connect settings for the Admin UI, also in the forms that Kong's
// users write. The value contains a secret, so error messages only quote field names.
import { isUrl } from '../base/http/url.ts'
import { isObject, type Json, type JsonObject, tryParseJson } from '../base/json.ts'
import { misspelt } from '../base/text.ts'
import { isRole, type Role, roleNames } from '../reports/users.ts'

export interface SignInConf {
  /** The URL of the issuer, or of its discovery document. */
  readonly issuer: string
  readonly clientId: string
  /** Undefined for a public client. */
  readonly clientSecret: string | undefined
  /** Kept exactly as written, since issuers compare it as a string. */
  readonly redirectUri: string
  readonly scopes: readonly string[]
  readonly adminClaim: string
  /** The path to the groups claim, such as `['realm_access', 'roles']`. */
  readonly groupsClaim: readonly string[]
  readonly roles: readonly (readonly [groupOrAddress: string, role: Role])[]
  /** If set, only `roles` grants roles, and Kong-style groups such as `default:admin` do not. */
  readonly onlyMappedRoles?: true
}

const fieldNames = [
  'issuer',
  'client_id',
  'client_secret',
  'redirect_uri',
  'scopes',
  'admin_claim',
  'authenticated_groups_claim',
  'roles',
  'only_mapped_roles',
] as const

type FieldName = (typeof fieldNames)[number]

const remedy = 'see docs/reference/admin-sign-in.md'

/** @param raw  a mapping, or its JSON */
export function parseSignInConf(raw: unknown): { value: SignInConf } | { reason: string; remedy: string } {
  const given = typeof raw === 'string' ? parseSignInJson(raw) : raw
  if (!isObject(given))
    return { reason: 'must be a mapping, or JSON with double quotes and no comma before }', remedy }
  const reader = new FieldReader(given)
  const value: SignInConf = {
    issuer: reader.url('issuer'),
    clientId: reader.string('client_id'),
    clientSecret: 'client_secret' in given ? reader.string('client_secret') : undefined,
    redirectUri: reader.adminUiUrl('redirect_uri'),
    scopes: reader.strings('scopes', ['openid', 'email', 'profile']).flatMap((text) => text.split(/[\s,]+/)),
    adminClaim: reader.string('admin_claim', 'email'),
    groupsClaim: reader.strings('authenticated_groups_claim', ['groups']),
    roles: reader.roles(),
    ...(reader.flag('only_mapped_roles', 'roles' in given) && { onlyMappedRoles: true }),
  }
  const reasons = [...unknownFieldErrors(given), ...reader.errors.values()]
  return reasons.length > 0 ? { reason: reasons.join('; '), remedy } : { value }
}

/** `docker run --env-file` keeps the quotes around a value. */
export function parseSignInJson(text: string): unknown {
  return tryParseJson(text.trim().replace(/^'(.*)'$/s, '$1'))
}

function unknownFieldErrors(given: JsonObject): string[] {
  const unknown = Object.keys(given).filter((name) => !fieldNames.includes(name as FieldName))
  // Without a space after the colon, YAML parses `client_secret:value` as one name, so the name is truncated
  // to hide the secret.
  const shown = unknown.map((name) => name.replace(/[^\w-].*/s, '…'))
  return shown.map((name) => {
    const suggestion = misspelt(name, fieldNames)
    return `has the unknown field ${name}${suggestion ? ` (did you mean ${suggestion}?)` : ''}`
  })
}

/**
 * Reads the fields. It continues after an error, so that all errors are reported at once. The results are
 * only valid if there are no errors.
 */
class FieldReader {
  /** The first error of each field. */
  readonly errors = new Map<FieldName, string>()
  readonly #given: JsonObject

  constructor(given: JsonObject) {
    this.#given = given
  }

  /** @param fallback  the default value; without one, the field is required */
  strings(name: FieldName, fallback?: readonly string[]): readonly string[] {
    const value = this.#given[name] ?? fallback
    if (value === undefined) this.#fail(name, 'is missing')
    const texts = [value].flat()
    if (texts.length > 0 && texts.every(isFilled)) return texts.map((text) => text.trim())
    this.#fail(name, 'must be a non-empty string')
    return []
  }

  /** Kong uses lists for most fields, so a list with one element is accepted too. */
  string(name: FieldName, fallback?: string): string {
    const [text = '', ...others] = this.strings(name, fallback === undefined ? undefined : [fallback])
    if (others.length > 0) this.#fail(name, 'accepts only one value')
    return text
  }

  flag(name: FieldName, fallback: boolean): boolean {
    const text = String(name in this.#given ? this.#given[name] : fallback)
    if (!['true', 'false'].includes(text)) this.#fail(name, 'must be true or false')
    return text === 'true'
  }

  url(name: FieldName): string {
    const text = this.string(name)
    if (!isUrl(text) || !/^https?:[^#]*$/i.test(text))
      this.#fail(name, 'must be a URL that begins with https:// or http://, without #')
    return text
  }

  /**
   * In Kong's documentation, this URL ends in `/auth` or in the workspace name, but Troop has no page at
   * those paths.
   */
  adminUiUrl(name: FieldName): string {
    const text = this.url(name)
    const [end] = /\/(auth|default)$/.exec(URL.parse(text)?.pathname ?? '') ?? []
    if (end) this.#fail(name, `must be the address of the Admin UI, without ${end}`)
    return text
  }

  roles(): SignInConf['roles'] {
    const given = this.#given.roles ?? {}
    if (isObject(given)) return Object.entries(given).flatMap(([name, roles]) => this.#rolesOf(name, roles))
    this.#fail('roles', 'must map groups or addresses to roles')
    return []
  }

  #rolesOf(name: string, value: Json): SignInConf['roles'] {
    const roles = [value].flat()
    if (roles.every(isRole)) return roles.map((role) => [name, role])
    this.#fail('roles', `must map ${JSON.stringify(name)} to one of ${roleNames.join(', ')}`)
    return []
  }

  #fail(name: FieldName, reason: string): void {
    if (!this.errors.has(name)) this.errors.set(name, `${name} ${reason}`)
  }
}

function isFilled(value: unknown): value is string {
  return typeof value === 'string' && value.trim() !== ''
}
