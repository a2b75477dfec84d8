// Shared logic of the authentication plugins for routes: identifies the caller, and handles requests without
// a valid credential.

import type { Clock } from '../../../base/clock.ts'
import { withErrorText } from '../../../base/http/error-templates.ts'
import type { JsonObject, Row } from '../../../base/json.ts'
import type { View } from '../../../catalog/catalog.ts'
import { described, flag, text } from '../../../model/fields.ts'
import { gatewayTables, hasExpired } from '../../../model/stored.ts'
import { lookupBy, type Table } from '../../../model/tables/define.ts'
import { isUuid } from '../../../model/tables/uuid.ts'
import type { PluginHost } from '../../api/host.ts'
import type { InternalRequest } from '../../api/internal-request.ts'
import { type AccessTools, andThen, Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { FailureLog } from '../failure-log.ts'
import { PerRequest } from '../per-request.ts'
import { hiddenCredentials } from './hidden-credentials.ts'
import { identifyConsumer, identifyOnRoute } from './identity.ts'

export const authenticationFields = {
  anonymous: described(
    text(),
    'The id or username of a consumer. Requests without valid credentials proceed as this consumer instead of being rejected.',
  ),
  hide_credentials: described(
    { ...flag(true), hasNewDefault: true },
    'Removes the credentials from the request, so that they do not reach the service.',
  ),
  realm: described(
    text({ required: false }),
    'The realm in the `WWW-Authenticate` header when a request is rejected.',
  ),
}

export const runOnPreflight = described(
  flag(true),
  'Requires credentials for `OPTIONS` requests too. If disabled, these requests are not checked.',
)

export interface AuthenticationConfig {
  /** Id or username of the consumer for requests without a valid credential, which are rejected otherwise. */
  readonly anonymous: string | null
  readonly realm: string | null
}

/** The credential that a request refers to, although it fails the check. See `DenialNote`. */
interface ClaimedCredential {
  readonly credential: Row
  readonly isProven: boolean
}

interface DenialDetails {
  /** Added to the challenge, e.g. `error="invalid_token"`. */
  readonly parameter?: string
  /** The message for an error template, if the body has no `message`. */
  readonly errorText?: string
  readonly claimed?: ClaimedCredential | undefined
  /** The cause and its remedy, for `troop failures`. The client does not get it. */
  readonly reason?: string
}

export class Denial {
  /** An object is sent as JSON, and a string in the format that the client accepts. */
  readonly body: JsonObject | string
  readonly details: DenialDetails

  constructor(body: JsonObject | string, details: DenialDetails = {}) {
    this.body = body
    this.details = details
  }
}

type Tools = Pick<AccessTools, 'catalog' | 'explain'>

/** The credential, or the reason why there is none. */
type CredentialResult = Row | string | Denial

export interface AuthenticatorOptions extends Pick<PluginHost, 'clock' | 'logger'> {
  /** The authentication scheme in the `WWW-Authenticate` challenge. */
  readonly scheme: string
  /** Attribute of credentials that the upstream gets. */
  readonly identifier: string
  /**
   * The table of the credentials; absent if a directory such as LDAP has them. It needs a lookup by `id`,
   * which sessions use to find their credential.
   */
  readonly table?: Table
}

const { consumers } = gatewayTables
const byId = lookupBy(consumers, 'id')
const byUsername = lookupBy(consumers, 'username')

export class Authenticator {
  readonly #clock: Clock
  readonly #scheme: string
  readonly #identifier: string
  readonly #table: Table | undefined
  readonly #failures: FailureLog

  constructor({ scheme, identifier, table, ...host }: AuthenticatorOptions) {
    this.#clock = host.clock
    this.#scheme = scheme
    this.#identifier = identifier
    this.#table = table
    this.#failures = new FailureLog(host, 'anonymous consumer not found', (requests) => ({ requests }))
  }

  /**
   * Identifies the caller by the credential that `find` returns. With `anonymous`, a credential that another
   * plugin has found is enough; without it, each plugin requires its own.
   * @param hide  removes the credential if it is not needed, as when a browser with a session sends it again
   * @throws {Refusal} 401 with a challenge
   */
  authenticate(
    request: PluginRequest,
    config: AuthenticationConfig,
    tools: Tools,
    find: () => CredentialResult | Promise<CredentialResult>,
    hide?: () => unknown,
  ): undefined | Promise<undefined> {
    if (config.anonymous !== null && request.credential) return andThen(hide?.(), () => undefined)
    const hidden = hiddenCredentials.get(request)
    return andThen(find(), (found) => {
      const reject = (reason: string | Denial, claimed?: ClaimedCredential) => {
        hiddenCredentials.set(request, hidden)
        return this.#reject(request, config, tools, reason, claimed)
      }
      if (typeof found === 'string') return reject(found)
      if (found instanceof Denial) return reject(found, found.details.claimed)
      if (hasExpired(found, this.#clock.now())) return reject(expired, { credential: found, isProven: true })
      // Users of a directory have no consumer.
      const owner = found.consumer ? tools.catalog.one(consumers, byId, found.consumer as string) : undefined
      return andThen(owner, (consumer) => {
        // The consumer was deleted between the two lookups.
        if (consumer === null) return reject(unauthorized)
        identifyConsumer(request, consumer ?? null)
        identifyOnRoute(request, found, found[this.#identifier])
        accepted.set(request, { credential: found, table: this.#table })
        return undefined
      })
    })
  }

  #reject(
    request: InternalRequest,
    { anonymous, realm }: AuthenticationConfig,
    { catalog, explain }: Tools,
    reason: string | Denial,
    claimed: ClaimedCredential | undefined,
  ): undefined | Promise<undefined> {
    if (anonymous === null) {
      const { body, details } = reason instanceof Denial ? reason : new Denial(reason)
      const { parameter, errorText, reason: cause } = details
      const rejection = new Refusal(401, body, challengeHeader(this.#scheme, realm, parameter))
      if (errorText) withErrorText(rejection.answer, errorText)
      const message = typeof body === 'string' ? body : (errorText ?? body.message ?? body.error_description)
      request.denial = {
        message: cause ? `${message}: ${cause}` : (message as string | undefined),
        consumer: (claimed?.credential.consumer ?? undefined) as string | undefined,
        isProven: claimed?.isProven ?? false,
      }
      throw rejection
    }
    return andThen(findConsumer(catalog, anonymous), (consumer) => {
      if (!consumer) {
        if (!explain) this.#failures.add(1, anonymous)
        throw new Refusal(500, 'An unexpected error occurred')
      }
      identifyConsumer(request, consumer)
      request.credential = null
      request.headers.remove('X-Credential-Identifier')
      request.headers.set('X-Anonymous-Consumer', 'true')
      return undefined
    })
  }
}

export function challengeHeader(
  scheme: string,
  realm: string | null,
  parameter?: string,
): Record<string, string> {
  const quoted = realm === null ? undefined : `realm="${realm.replaceAll(/["\\]/g, '\\$&')}"`
  const parameters = [quoted, parameter].filter((part) => part !== undefined).join(', ')
  return { 'WWW-Authenticate': `${scheme} ${parameters}`.trimEnd() }
}

export const unauthorized = 'Unauthorized'

const expired = new Denial(unauthorized, {
  reason: 'the credential has expired; to extend it, set a later expires_at',
})

/** A credential as it is stored. */
export interface AcceptedCredential {
  readonly credential: Row
  /** Undefined for a user of a directory. */
  readonly table: Table | undefined
}

const accepted = new PerRequest<AcceptedCredential>()

export function noteAccepted(request: PluginRequest, origin: AcceptedCredential): void {
  accepted.set(request, origin)
}

/**
 * Returns the origin of `request.credential`; undefined if a session or a custom plugin has created that
 * credential.
 */
export function originOfCredential(request: PluginRequest): AcceptedCredential | undefined {
  const found = accepted.get(request)
  return found?.credential.id === request.credential?.id ? found : undefined
}

/** @param name  id or username; an id wins */
export function findConsumer(catalog: View, name: string): Row | null | Promise<Row | null> {
  const byName = () => catalog.one(consumers, byUsername, name)
  return isUuid(name) ? andThen(catalog.one(consumers, byId, name), (found) => found ?? byName()) : byName()
}
