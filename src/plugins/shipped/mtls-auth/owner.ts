// Finds the consumer of a verified certificate.
import type { Row } from '../../../base/json.ts'
import type { View } from '../../../catalog/catalog.ts'
import type { ConsumerRow, Unchecked } from '../../../model/entity-rows.ts'
import { gatewayTables, tableOf } from '../../../model/stored.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import { andThen } from '../../api/plugin.ts'
import { findConsumer } from '../../kit/auth/authenticator.ts'
import type { Client } from './client.ts'
import { mtlsAuthCredentials } from './mtls-auth-credentials.ts'

export interface OwnerConfig {
  readonly consumer_by: readonly string[] | null
  readonly default_consumer: string | null
}

type Found = Row | null | Promise<Row | null>

export const mappings = tableOf(mtlsAuthCredentials)
const bySubjectName = lookupBy(mappings, 'subject_name')
const { consumers } = gatewayTables

/**
 * Returns a row of `mappings`. A mapping for one of the chain's authorities takes precedence over a mapping
 * for all authorities.
 */
export function findMapping({ subjectNames, authorities }: Client, catalog: View): Found {
  const find = (fits: (row: Row) => boolean) =>
    firstOf(subjectNames, (name) =>
      andThen(catalog.many(mappings, bySubjectName, name), (rows) => rows.find(fits) ?? null),
    )
  return andThen(
    find(({ ca_certificate }) => authorities.includes(ca_certificate as string)),
    (mapping) => mapping ?? find(({ ca_certificate }) => ca_certificate == null),
  )
}

/**
 * Returns a credential that is not stored, for the consumer that matches one of the certificate's names, or
 * else for `default_consumer`.
 */
export function findConsumerByName(client: Client, config: OwnerConfig, catalog: View): Found {
  const { consumer_by, default_consumer } = config
  const named = firstOf(client.subjectNames, (name) =>
    firstOf(consumer_by ?? [], (field) =>
      andThen(catalog.one(consumers, lookupBy(consumers, field), name), (consumer) =>
        consumer ? credentialOf(client, consumer, name) : null,
      ),
    ),
  )
  return andThen(named, (credential) => {
    if (credential || default_consumer === null) return credential
    return andThen(findConsumer(catalog, default_consumer), (found) => found && credentialOf(client, found))
  })
}

export function credentialOf(
  client: Client,
  consumer: Unchecked<ConsumerRow> | null,
  name = client.subjectNames[0],
): Row {
  return { id: client.fingerprint, consumer: consumer?.id ?? null, subject_name: name ?? null }
}

/** Synchronous as long as the lookups are. */
function firstOf(values: readonly string[], find: (value: string) => Found, index = 0): Found {
  const value = values[index]
  if (value === undefined) return null
  return andThen(find(value), (found) => found ?? firstOf(values, find, index + 1))
}
