// Finds the rate limits and token budgets that apply to a consumer.
import type { Row } from '../../../base/json.ts'
import { describeLimit } from '../../../model/limit-usage.ts'
import { precedenceOf } from '../../../model/plugin-precedence.ts'
import { consumers, credentials, idOf, type Kind, members, pathOf, plugins } from '../kinds.ts'
import { type RowList, read } from './admin-client.ts'
import { maxIdsPerRequest } from './names.ts'
import { readCredentials } from './related-rows.ts'

/** A limit plugin, or its quota for one of the consumer's credentials. */
export interface ConsumerLimit {
  readonly key: string
  readonly plugin: Row
  readonly credential?: { readonly kind: Kind; readonly row: Row }
  /** The path of its usage. Undefined if the consumer alone does not determine the counter. */
  readonly path: string | undefined
}

export interface ConsumerLimits {
  readonly limits: readonly ConsumerLimit[]
  /** True if there were too many limits, groups or credentials to read them all. */
  readonly isPartial: boolean
}

/** The name of each limiting plugin contains one of these. */
const searches = ['limiting', 'ai-budget', 'limit-conn']

/** Plugins per request. */
const size = 100

export async function readConsumerLimits(consumer: Row): Promise<ConsumerLimits> {
  const probes = await Promise.all(searches.map((search) => read<RowList>('/plugins', { search, size: 1 })))
  const used = searches.filter((_, i) => probes[i]?.total)
  if (used.length === 0) return { limits: [], isPartial: false }
  const { data: groups } = await read<RowList>(`${pathOf(consumers, consumer)}/consumer_groups`)
  const groupIds = groups.toSorted((a, b) => (String(a.name) < String(b.name) ? -1 : 1)).map(({ id }) => id)
  const forAll = { consumer: 'null', consumer_group: 'null' }
  const scopes = [
    { consumer: String(consumer.id) },
    ...(groups.length > 0 ? [{ consumer_group: groupIds.slice(0, maxIdsPerRequest).join() }] : []),
    { ...forAll, route: 'null', service: 'null' },
    forAll,
  ]
  const lists = await Promise.all(
    scopes.flatMap((scope) => used.map((search) => read<RowList>('/plugins', { search, size, ...scope }))),
  )
  const byId = new Map(lists.flatMap(({ data }) => data.map((row) => [row.id, row] as const)))
  const enabled = [...byId.values()].filter(
    (row) => row.enabled && (describeLimit(row) || row.name === 'limit-conn'),
  )
  const applying = enabled.filter((row) => !enabled.some((other) => overrides(other, row, groupIds)))
  const kinds = credentials.value.filter(({ entity }) => entity !== 'acls' && entity !== members.entity)
  const { rows, total } = await readCredentials(consumer, applying.some(isPerCredential) ? kinds : [])
  const limitsOf = (plugin: Row) =>
    (isPerCredential(plugin) && rows.length > 0 ? rows : [undefined]).map((credential) => ({
      key: `${plugin.id} ${credential?.row.id}`,
      plugin,
      ...(credential && { credential }),
      path: usagePath(plugin, { consumer: consumer.id, credential: credential?.row.id }),
    }))
  return {
    limits: applying.flatMap(limitsOf),
    isPartial:
      groups.length > maxIdsPerRequest ||
      total > rows.length ||
      lists.some(({ data, total }) => total > data.length),
  }
}

function isPerCredential(plugin: Row): boolean {
  return describeLimit(plugin)?.identifiers.includes('credential') ?? false
}

/** @param ids  the values of the identifiers that belong to the caller */
function usagePath(plugin: Row, ids: Partial<Row>): string | undefined {
  const [first = '', ...others] = describeLimit(plugin)?.identifiers ?? []
  const isKnown = (identifier: string) =>
    identifier === 'path' || ids[identifier] || plugin[identifier.replace('-', '_')]
  if (!ids[first] || !others.every(isKnown)) return undefined
  const query = others.includes('credential') ? `?credential=${ids.credential}` : ''
  return `${pathOf(plugins, plugin)}/usage/${ids[first]}${query}`
}

/**
 * True if `other` runs instead of `row` on all of the consumer's requests.
 * @param groupIds  in the order of precedence
 */
function overrides(other: Row, row: Row, groupIds: readonly unknown[]): boolean {
  const covers = (field: string) => !other[field] || idOf(other[field]) === idOf(row[field])
  if (other.name !== row.name || !covers('route') || !covers('service')) return false
  const groupRank = ({ consumer_group }: Row) => groupIds.indexOf(idOf(consumer_group))
  return (precedenceOf(other) - precedenceOf(row) || groupRank(row) - groupRank(other)) > 0
}
