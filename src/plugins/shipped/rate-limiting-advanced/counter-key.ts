// Decides which requests share a counter.
import { hash } from 'node:crypto'
import { isIP } from 'node:net'
import type { Json } from '../../../base/json.ts'
import type { PluginRow } from '../../../model/entity-rows.ts'
import type { UsageRequest } from '../../../model/limit-usage.ts'
import type { TypedRowsRequest } from '../../api/internal-request.ts'
import { callerHeaderOf } from '../../kit/auth/hidden-credentials.ts'
import { subjectIdOrAddress } from '../../kit/limits/limit-key.ts'
import { type Identifier, identifiersOf, type WindowConfig } from './window-fields.ts'

/**
 * The key is hashed, since a header can be long or secret. It holds no limit, so counts survive a change of
 * the limits.
 */
export function counterKey(request: TypedRowsRequest, config: WindowConfig, plugin: PluginRow): string {
  const subjects = identifiersOf(config).map(
    (identifier) => subjectOf(identifier, request, config, plugin) ?? request.clientAddress,
  )
  return keyOf(subjects, [request.consumer?.id, request.credential?.id], config, plugin)
}

/** Like `counterKey`, for a caller that an operator specifies. */
export function callerKey(
  { caller, subjects }: UsageRequest,
  config: WindowConfig,
  plugin: PluginRow,
): string {
  const nameOf = (identifier: Identifier) => subjects?.[identifier] ?? caller
  const identifiers = identifiersOf(config)
  const values = identifiers.map((one) => (one === 'header' ? headerSubject(nameOf(one)) : nameOf(one)))
  const callers = identifiers.filter((one) => one === 'consumer' || one === 'credential').map(nameOf)
  return keyOf(
    values,
    callers.filter((id) => !isIP(id)),
    config,
    plugin,
  )
}

/**
 * The plugins of all consumer groups on the same route and service share a namespace, so that a consumer
 * keeps its count when it moves to another group. A counter that members of several groups could reach, such
 * as that of an IP address, is not shared.
 * @param callerIds  the ids of the consumer and the credential
 */
function keyOf(
  subjects: readonly unknown[],
  callerIds: readonly unknown[],
  config: WindowConfig,
  { id, route, service, consumer_group }: PluginRow,
): string {
  const isShared =
    consumer_group && [...callerIds, consumer_group].some((callerId) => subjects.includes(callerId))
  const namespace = config.namespace ?? (isShared ? [route, service] : [id])
  return hash('sha256', JSON.stringify([namespace, subjects]), 'base64url')
}

function subjectOf(
  identifier: Identifier,
  request: TypedRowsRequest,
  { header_name, path }: WindowConfig,
  plugin: PluginRow,
): Json | undefined {
  switch (identifier) {
    case 'service':
    case 'route':
      return request[identifier]?.id
    case 'consumer-group':
      return plugin.consumer_group
    case 'path':
      return request.matchedPath === path ? path : undefined
    case 'header': {
      const value = callerHeaderOf(request, header_name ?? '')
      return value ? headerSubject(value) : undefined
    }
    default:
      return subjectIdOrAddress(request, identifier)
  }
}

/** The prefix keeps the sender from using up the limit of an address or a consumer. */
function headerSubject(value: string): string {
  return `header ${value}`
}
