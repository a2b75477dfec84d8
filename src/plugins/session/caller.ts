// Records who has logged in, and checks in later requests that they still could.

import type { Row } from '../../base/json.ts'
import type { View } from '../../catalog/catalog.ts'
import { gatewayTables } from '../../model/stored.ts'
import { andThen, type PluginHost, type PluginRequest } from '../../plugin-api/plugin.ts'
import { credentialTableOf, hasExpired } from '../../plugin-kit/auth/authenticator.ts'
import { lookupBy } from '../../tables/define.ts'
import type { Caller } from './ticket.ts'

const { consumers } = gatewayTables
const consumerById = lookupBy(consumers, 'id')

/** Returns undefined for a request that has not authenticated as a consumer. */
export function callerOf(request: PluginRequest): Caller | undefined {
  const { consumer, credential, authenticatedGroups } = request
  if (!consumer || !credential) return undefined
  return {
    consumer: String(consumer.id),
    credential: String(credential.id ?? consumer.id),
    table: credentialTableOf(request)?.name,
    groups: authenticatedGroups,
  }
}

export function isSameCaller(one: Caller, other: Caller): boolean {
  return one.consumer === other.consumer && one.credential === other.credential
}

/** Returns null if the consumer is gone, or no longer has the credential with which it logged in. */
export function consumerOf(
  caller: Caller,
  catalog: View,
  host: PluginHost,
): Row | null | Promise<Row | null> {
  return andThen(hasCredential(caller, catalog, host), (has) =>
    has ? catalog.one(consumers, consumerById, caller.consumer) : null,
  )
}

function hasCredential(caller: Caller, catalog: View, host: PluginHost): boolean | Promise<boolean> {
  const table = host.tables?.find(({ name }) => name === caller.table)
  if (!table) return true
  const byId = lookupBy(table, 'id')
  return andThen(
    catalog.one(table, byId, caller.credential),
    (credential) => credential?.consumer === caller.consumer && !hasExpired(credential, host.clock.now()),
  )
}
