// Reads the rows that depend on a row, or that it depends on without a reference.
import type { Row } from '../../../base/json.ts'
import { consumers, credentials, fieldOf, type Kind, pathOf, routes, services, upstreams } from '../kinds.ts'
import { type RowList, read } from './admin-client.ts'

export interface RelatedRows {
  /** The routes whose traffic is that of the row: a route itself, or those of a service. */
  readonly routes: readonly Row[]
  /** The services whose host is the name of an upstream. */
  readonly services: readonly Row[]
  /** The upstream whose name is the service's host. */
  readonly upstream: Row | undefined
}

/** The largest page of the Admin API. */
const size = 1000

export async function readRelatedRows(kind: Kind, row: Row | undefined): Promise<RelatedRows> {
  const none = { routes: [], services: [], upstream: undefined }
  if (!row) return none
  if (kind === routes) return { ...none, routes: [row] }
  if (kind === upstreams) return { ...none, services: await readServicesOf(String(row.name)) }
  if (kind !== services) return none
  const [own, named] = await Promise.all([
    read<RowList>(`${pathOf(services, row)}/routes`, { size }),
    read<RowList>('/upstreams', { search: String(row.host), size }),
  ])
  return { ...none, routes: own.data, upstream: named.data.find(({ name }) => name === row.host) }
}

/** Returns a consumer's newest credentials of these kinds, and the number of all. */
export async function readCredentials(consumer: Row, kinds = credentials.value) {
  const lists = await Promise.all(
    kinds.map(async (kind) => ({
      kind,
      ...(await read<RowList>(`${pathOf(consumers, consumer)}/${kind.path}`, { sort: '-created_at' })),
    })),
  )
  return {
    rows: lists.flatMap(({ kind, data }) => data.map((row) => ({ kind, row }))),
    total: lists.reduce((sum, { total }) => sum + total, 0),
  }
}

/** Returns the plugins that refer to this route, service or consumer, and to no other row. */
export async function readOwnPlugins(kind: Kind, row: Row): Promise<readonly Row[]> {
  return readPluginsFor({ [fieldOf(kind)]: String(row.id) })
}

/** @param scope  ids by the name of the reference; without any, the plugins are those for all requests */
export async function readPluginsFor(scope: Readonly<Record<string, string>>): Promise<readonly Row[]> {
  const none = { search: '', route: 'null', service: 'null', consumer: 'null', consumer_group: 'null' }
  return (await read<RowList>('/plugins', { ...none, ...scope })).data
}

/** @param upstream  the upstream's name */
export async function readServicesOf(upstream: string): Promise<readonly Row[]> {
  const { data } = await read<RowList>('/services', { search: upstream, size })
  return data.filter(({ host }) => host === upstream)
}
