// Passes the identity of the caller to later plugins and to the upstream.

import { systemClock } from '../../../base/clock.ts'
import type { Row } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import type { View } from '../../../catalog/catalog.ts'
import type { ConsumerRow, Unchecked } from '../../../model/entity-rows.ts'
import { gatewayTables, hasExpired } from '../../../model/stored.ts'
import { consumer as consumerEntity } from '../../../model/tables/consumer.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import { andThen, type Refusal } from '../../api/plugin.ts'
import type { PluginHeaders, PluginRequest } from '../../api/request.ts'
import { loginLimit } from './login-limit.ts'

const consumerById = lookupBy(consumerEntity, 'id')
const { consumers: routeConsumers } = gatewayTables
const routeConsumerById = lookupBy(routeConsumers, 'id')

/**
 * Identifies the request by the consumer that owns the credential: a consumer of routes if the row has
 * `credentialFields`, or the consumer of APIs in its `consumer_id`.
 *
 * @param reject  creates the rejection if the credential has expired, or if its consumer was deleted
 *   between the two lookups
 */
export function identifyOwner(
  request: PluginRequest,
  credential: Row,
  catalog: View,
  reject: () => Refusal,
): undefined | Promise<undefined> {
  const isRouteCredential = !('consumer_id' in credential) && typeof credential.consumer === 'string'
  if (isRouteCredential && hasExpired(credential, systemClock.now())) throw reject()
  const found = isRouteCredential
    ? catalog.one(routeConsumers, routeConsumerById, credential.consumer as string)
    : catalog.one(consumerEntity, consumerById, credential.consumer_id as string)
  return andThen(found, (consumer) => {
    if (!consumer) throw reject()
    identifyConsumer(request, consumer)
    if (credential.expires_at) loginLimit.set(request, { endsAt: Number(credential.expires_at) / 1000 })
    if (isRouteCredential) identifyOnRoute(request, credential, credential.id)
    else identifyByCredential(request, credential)
    return undefined
  })
}

/** @param identifier  the value of `X-Credential-Identifier` for the upstream */
export function identifyOnRoute(request: PluginRequest, credential: Row, identifier: unknown): void {
  request.credential = credential
  request.headers.remove('X-Anonymous-Consumer')
  setIdentityHeader(request.headers, 'X-Credential-Identifier', identifier)
}

export function identifyByCredential(request: PluginRequest, credential: Row): void {
  request.credential = credential
  setIdentityHeader(request.headers, 'X-Credential-Username', credential.username)
}

/** Attributes without a value have no header. */
export function identifyConsumer(request: PluginRequest, consumer: Unchecked<ConsumerRow> | null): void {
  request.consumer = consumer
  const { id, customId, username } = consumerHeaders(consumer ?? noConsumer)
  setOrRemove(request.headers, 'X-Consumer-ID', id)
  setOrRemove(request.headers, 'X-Consumer-Custom-ID', customId)
  setOrRemove(request.headers, 'X-Consumer-Username', username)
}

const noConsumer: Row = {}

const consumerHeaders = memoize(({ id, custom_id, username }: Unchecked<ConsumerRow>) => ({
  id: toHeaderValue(id),
  customId: toHeaderValue(custom_id),
  username: toHeaderValue(username),
}))

/** Removes the header if `value` is not a string. */
export function setIdentityHeader(headers: PluginHeaders, name: string, value: unknown): void {
  setOrRemove(headers, name, toHeaderValue(value))
}

/**
 * Removes the client's copies of headers that a plugin sets, also with `_` for `-`: CGI and its successors
 * treat `Remote_User` as `Remote-User`.
 */
export function removeClientCopies(headers: PluginHeaders, names: readonly string[]): void {
  const normalize = (name: string) => name.toLowerCase().replaceAll('_', '-')
  const removed = names.map(normalize)
  for (const name in headers.toObject()) if (removed.includes(normalize(name))) headers.remove(name)
  // Removing an absent header also removes the trailer with its name.
  for (const name of names) headers.remove(name)
}

function setOrRemove(headers: PluginHeaders, name: string, value: string | undefined): void {
  if (value === undefined) headers.remove(name)
  else headers.set(name, value)
}

function toHeaderValue(value: unknown): string | undefined {
  return typeof value === 'string' ? identityValue(value) : undefined
}

/** Like `headerValue`. HTTP drops spaces at either end, which would turn `admin ` into `admin`. */
export function identityValue(name: string): string {
  const value = headerValue(name)
  return value.startsWith(' ') || value.endsWith(' ') ? value.replace(/^ | $/g, '%20') : value
}

/**
 * Encodes text as a header value: UTF-8, one character per byte. Control characters are percent-encoded,
 * since dropping them could turn one name into another.
 */
export function headerValue(text: string): string {
  if (/^[\x20-\x7e]*$/.test(text)) return text
  const bytes = Buffer.from(text, 'utf8').toString('latin1')
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must not pass
  return bytes.replace(/[\x00-\x1f\x7f]/g, (char) => encodeURIComponent(char))
}
