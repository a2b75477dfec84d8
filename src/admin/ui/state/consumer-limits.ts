// Finds the rate limits and token budgets that apply to a consumer.
import type { Row } from '../../../base/json.ts'
import { describeLimit } from '../../../model/limit-usage.ts'
import { precedenceOf } from '../../../model/plugin-precedence.ts'
import { consumers, idOf, pathOf } from '../kinds.ts'
import { type RowList, read } from './admin-client.ts'
import { maxIdsPerRequest } from './names.ts'

export interface ConsumerLimits {
  /** The limit plugins, ordered by scope: consumer, consumer group, global, then route or service. */
  readonly plugins: readonly Row[]
  /** True if there were too many limits or groups to read them all. */
  readonly isPartial: boolean
}

/** The name of each limiting plugin contains one of these. */
const searches = ['limiting', 'ai-budget']

/** Plugins per request. */
const size = 100

export async function readConsumerLimits(consumer: Row): Promise<ConsumerLimits> {
  const probes = await Promise.all(searches.map((search) => read<RowList>('/plugins', { search, size: 1 })))
  const used = searches.filter((_, i) => probes[i]?.total)
  if (used.length === 0) return { plugins: [], isPartial: false }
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
  const enabled = [...byId.values()].filter((row) => row.enabled && describeLimit(row))
  const applying = enabled.filter((row) => !enabled.some((other) => overrides(other, row, groupIds)))
  return {
    plugins: applying.filter(
      (row) => row.consumer || row.consumer_group || describeLimit(row)?.identifiers[0] === 'consumer',
    ),
    isPartial: groups.length > maxIdsPerRequest || lists.some(({ data, total }) => total > data.length),
  }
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
