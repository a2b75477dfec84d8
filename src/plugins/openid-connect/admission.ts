// Decides by the claims of a caller whether it may pass, and tells the service and later plugins about it.
import { isObject, type Json, type JsonObject, type Row } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import type { View } from '../../catalog/catalog.ts'
import { gatewayTables } from '../../model/stored.ts'
import { andThen, type PluginRequest, Refusal } from '../../plugin-api/plugin.ts'
import { headerValue } from '../../plugin-kit/auth/identity.ts'
import { lookupBy } from '../../tables/define.ts'
import { isUuid } from '../../tables/uuid.ts'
import { redactTokens } from './redaction.ts'
import { type Caller, requirements, type Settings } from './settings.ts'
import { callerNameOf } from './token-kinds.ts'

/** Everything that follows from a caller and a configuration alone, so that further requests need not compute it. */
interface Admission {
  /** The kind of requirement that the caller misses. */
  readonly lacks: string | undefined
  readonly credential: Row
  readonly groups: readonly string[] | null
  readonly headers: readonly (readonly [name: string, value: string])[]
  /** The names of the headers that have a token, except `Authorization`, which no record shows. */
  readonly tokenNames: readonly string[]
}

const { consumers } = gatewayTables

const admissionsOf = memoize((settings: Settings) =>
  memoize((caller: Caller): Admission => {
    const { claims } = caller
    const groupsPath = settings.authenticated_groups_claim
    const id = nameAt(claims, settings.credential_claim) ?? callerNameOf(claims)
    const headers = settings.headers.flatMap(([name, valueFor]) => {
      const value = valueFor(caller) ?? null
      return value === null ? [] : [[name, headerValue(textOf(value))] as const]
    })
    return {
      lacks: requirements.find(
        (kind) => !meets(wordsAt(claims, settings[`${kind}_claim`]), settings[`${kind}_required`]),
      ),
      credential: { id: String(id) },
      groups: groupsPath?.length ? wordsAt(claims, groupsPath) : null,
      headers,
      tokenNames: headers.flatMap(([name, value]) =>
        name.toLowerCase() !== 'authorization' && hasToken(value, caller) ? name : [],
      ),
    }
  }),
)

/**
 * Returns the caller's credential, and sets its headers and groups.
 * @throws {Refusal} 403
 */
export function admit(
  request: PluginRequest,
  caller: Caller,
  settings: Settings,
  catalog: View,
): Row | Promise<Row> {
  const { lacks, credential, groups, headers, tokenNames } = admissionsOf(settings)(caller)
  if (lacks) throw forbidden(`The caller lacks the required ${lacks}`)
  for (const [name, value] of headers) request.headers.set(name, value)
  if (tokenNames.length > 0) redactTokens(request, tokenNames)
  if (groups) request.authenticatedGroups = groups
  request.callerToken = caller.accessToken
  if (!settings.consumer_claim?.length) return credential
  const name = nameAt(caller.claims, settings.consumer_claim)
  return andThen(name ? findConsumer(catalog, name, settings.consumer_by) : null, (consumer) => {
    if (consumer) return { ...credential, consumer: consumer.id as string }
    if (settings.consumer_optional) return credential
    throw forbidden('The caller has no consumer')
  })
}

function hasToken(value: string, { accessToken, idToken }: Caller): boolean {
  return value === idToken || value.endsWith(headerValue(accessToken))
}

function forbidden(message: string): Refusal {
  return new Refusal(403, message, { 'WWW-Authenticate': 'Bearer error="insufficient_scope"' })
}

function findConsumer(
  catalog: View,
  name: string,
  [field, ...others]: readonly string[],
): Row | null | Promise<Row | null> {
  if (field === undefined) return null
  const found =
    field === 'id' && !isUuid(name) ? null : catalog.one(consumers, lookupBy(consumers, field), name)
  return andThen(found, (consumer) => consumer ?? findConsumer(catalog, name, others))
}

/** One entry is enough. An entry with spaces is one name, or several that are all needed. */
function meets(words: readonly string[], required: readonly string[] | null): boolean {
  const has = (word: string) => words.includes(word)
  return !required?.length || required.some((entry) => has(entry) || entry.split(' ').every(has))
}

function claimAt(claims: JsonObject, path: readonly string[]): Json | undefined {
  return path.reduce<Json | undefined>(
    (inner, name) => (isObject(inner) && Object.hasOwn(inner, name) ? inner[name] : undefined),
    claims,
  )
}

function nameAt(claims: JsonObject, path: readonly string[]): string | undefined {
  const value = claimAt(claims, path)
  return typeof value === 'string' || typeof value === 'number' ? String(value) : undefined
}

function wordsAt(claims: JsonObject, path: readonly string[]): string[] {
  const value = claimAt(claims, path)
  const parts = typeof value === 'string' ? value.split(' ') : [value].flat()
  return parts.flatMap((part) =>
    part === undefined || part === '' || typeof part === 'object' ? [] : String(part),
  )
}

function textOf(value: unknown): string {
  if (Array.isArray(value)) return value.map(textOf).join(', ')
  return typeof value === 'string' ? value : JSON.stringify(value)
}
