// Authorizes a caller by its token's claims, and passes its identity to the service and to later plugins.

import { type JsonObject, memberAt, type Row } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import type { View } from '../../../catalog/catalog.ts'
import type { ConsumerRow } from '../../../model/entity-rows.ts'
import { gatewayTables } from '../../../model/stored.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import { isUuid } from '../../../model/tables/uuid.ts'
import { andThen, Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import {
  type ClaimValues,
  claimHeadersOf,
  claimValuesOf,
  type Header,
  noteVerifiedClaims,
  restoreClaimHeaders,
} from '../../kit/auth/claim-headers.ts'
import { claimText } from '../../kit/auth/claims.ts'
import { headerValue } from '../../kit/auth/identity.ts'
import { endSessionAt } from '../../kit/auth/login-limit.ts'
import type { FailureLog } from '../../kit/failure-log.ts'
import type { Caller } from '../../kit/openid/issuer-client.ts'
import { requirements, type Settings } from './settings.ts'
import { callerNameOf } from './token-kinds.ts'

/**
 * Everything that follows from a caller and a configuration alone, so that further requests need not compute
 * it.
 */
interface Admission {
  /** The kind of requirement (such as `scopes`) that the caller does not meet. */
  readonly unmetRequirement: string | undefined
  /** True if the configuration needs groups that the issuer has left out. */
  readonly hasUnknownGroups: boolean
  readonly credential: Row
  readonly groups: readonly string[] | null
  readonly claimValues: ClaimValues
  readonly headers: readonly Header[]
}

const { consumers } = gatewayTables

const admissionsOf = memoize((settings: Settings) =>
  memoize((original: Caller): Admission => {
    const caller = settings.isCommunity ? withUserInfoFirst(original) : original
    const { claims } = caller
    const groupsPath = settings.authenticated_groups_claim ?? []
    const areLeftOut =
      isLeftOut(claims, groupsPath) ||
      (lacksUserInfo(caller, settings) && memberAt(claims, groupsPath) === undefined)
    const id = nameAt(claims, settings.credential_claim) ?? callerNameOf(claims)
    const tokenHeaders = settings.headers.flatMap(([name, valueFor]): Header[] => {
      const value = valueFor(caller)
      return value === undefined ? [] : [[name, headerValue(value)]]
    })
    const claimValues = claimValuesOf(settings, claims)
    const headers = [...claimHeadersOf(settings, claimValues), ...tokenHeaders]
    return {
      unmetRequirement: requirements.find(
        (kind) =>
          !meets(
            claimValuesAt(claims, settings[`${kind}_claim`], kind === 'scopes'),
            settings[`${kind}_required`],
          ),
      ),
      // The community `oidc` plugin always has a groups claim configured. It finds no consumer, so acl
      // rejects its callers if they have no groups.
      hasUnknownGroups:
        (areLeftOut && !settings.isCommunity) ||
        (Boolean(settings.groups_required?.length) && isLeftOut(claims, settings.groups_claim)),
      credential: { id: String(id), ...(settings.isCommunity && personOf(claims)) },
      groups: groupsPath.length > 0 && !areLeftOut ? claimValuesAt(claims, groupsPath) : null,
      claimValues,
      headers,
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
  unknownGroups: FailureLog | undefined,
): Row | Promise<Row> {
  const { unmetRequirement, hasUnknownGroups, credential, groups } = admissionsOf(settings)(caller)
  if (hasUnknownGroups) {
    unknownGroups?.add(1)
    throw forbidden("The issuer has left the caller's groups out of its token")
  }
  if (unmetRequirement) throw forbidden(`The caller lacks the required ${unmetRequirement}`)
  passHeaders(request, caller, settings)
  endSessionAt(request, caller.claims.exp)
  if (groups) request.authenticatedGroups = groups
  if (!settings.consumer_claim?.length) return credential
  return andThen(consumerOf(caller, settings, catalog), (consumer) => {
    if (consumer) return { ...credential, consumer: consumer.id }
    if (settings.consumer_optional) return credential
    throw forbidden('The caller has no consumer')
  })
}

/**
 * Sets the headers of a request that the session plugin has identified. A valid token of the same consumer
 * takes precedence over the claims of the login.
 */
export function continueSession(
  request: PluginRequest,
  caller: Caller | undefined,
  settings: Settings,
  catalog: View,
): undefined | Promise<undefined> {
  const isValid = caller && !admissionsOf(settings)(caller).unmetRequirement
  return andThen(isValid ? consumerOf(caller, settings, catalog) : null, (consumer) =>
    caller && consumer && consumer.id === request.consumer?.id
      ? passHeaders(request, caller, settings)
      : restoreClaimHeaders(request, settings, claimSourceOf(settings)),
  )
}

function passHeaders(request: PluginRequest, caller: Caller, settings: Settings): undefined {
  const { claimValues, headers } = admissionsOf(settings)(caller)
  noteVerifiedClaims(request, claimSourceOf(settings), claimValues)
  for (const [name, value] of headers) request.headers.set(name, value)
  request.callerToken = caller.accessToken
}

/** An issuer can give the same claim another value for each application. */
const claimSourceOf = memoize(({ issuer, client_id, audience_required }: Settings) =>
  [issuer, client_id, audience_required].join(' '),
)

function consumerOf(
  { claims }: Caller,
  { consumer_claim, consumer_by }: Settings,
  catalog: View,
): ConsumerRow | null | Promise<ConsumerRow | null> {
  const name = consumer_claim?.length ? nameAt(claims, consumer_claim) : undefined
  return name ? findConsumer(catalog, name, consumer_by) : null
}

/** Lets the user info override the claims, except `scope`, which stays as the issuer granted it. */
function withUserInfoFirst(caller: Caller): Caller {
  const { claims, userInfo } = caller
  return userInfo ? { ...caller, claims: { ...claims, ...userInfo, scope: claims.scope ?? null } } : caller
}

/** Other claims stay out of the credential, since Troop gives members such as `consumer` a meaning. */
function personOf({ sub, preferred_username, name, email }: JsonObject): Row {
  const members = Object.entries({ sub, preferred_username, name, email, username: preferred_username })
  return Object.fromEntries(members.filter(([, value]) => typeof value === 'string')) as Row
}

function forbidden(message: string): Refusal {
  return new Refusal(403, message, { 'WWW-Authenticate': 'Bearer error="insufficient_scope"' })
}

function findConsumer(
  catalog: View,
  name: string,
  [field, ...others]: readonly string[],
): ConsumerRow | null | Promise<ConsumerRow | null> {
  if (field === undefined) return null
  const found =
    field === 'id' && !isUuid(name) ? null : catalog.one(consumers, lookupBy(consumers, field), name)
  return andThen(found, (consumer) => (consumer as ConsumerRow | null) ?? findConsumer(catalog, name, others))
}

/**
 * True if the caller has at least one required entry. An entry with spaces matches either as one name, or if
 * the caller has all of its parts.
 */
function meets(values: readonly string[], required: readonly string[] | null): boolean {
  const has = (value: string) => values.includes(value)
  return !required?.length || required.some((entry) => has(entry) || entry.split(' ').every(has))
}

/**
 * True if the issuer has omitted the claim from the token. Entra ID does this for users with many groups
 * (OpenID Connect Core, 5.6.2).
 */
function isLeftOut(claims: JsonObject, [name]: readonly string[]): boolean {
  if (name === undefined || Object.hasOwn(claims, name)) return false
  return (
    memberAt(claims, ['_claim_names', name]) !== undefined || (name === 'groups' && claims.hasgroups === true)
  )
}

/**
 * The session may come from a route that requests no user info, or the issuer may have rejected that request.
 */
function lacksUserInfo({ idToken, userInfo, hasAllClaims }: Caller, settings: Settings): boolean {
  return settings.search_user_info && idToken !== undefined && !userInfo && !hasAllClaims
}

function nameAt(claims: JsonObject, path: readonly string[]): string | undefined {
  return claimText(memberAt(claims, path))
}

/** Only scopes are lists with spaces (RFC 6749, 3.3). The group `Former Admins` is one name. */
function claimValuesAt(claims: JsonObject, path: readonly string[], areScopes = false): string[] {
  const hasSpaces = areScopes || ['scope', 'scp'].includes(path.at(-1) ?? '')
  const value = memberAt(claims, path)
  const parts = typeof value === 'string' && hasSpaces ? value.split(' ') : [value].flat()
  return parts.flatMap((part) => (typeof part === 'boolean' ? String(part) : claimText(part) || []))
}
