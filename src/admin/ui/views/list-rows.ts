// Reads the rows of a list. The Admin API filters, sorts and pages them.
import type { Row } from '../../../base/json.ts'
import { inRunOrder } from '../forms/schema.ts'
import {
  fieldOf,
  idOf,
  type Kind,
  pluginOwners,
  plugins,
  referencedKinds,
  routes,
  services,
} from '../kinds.ts'
import { asFailure, type RowList, read } from '../state/admin-client.ts'
import type { Query } from '../state/page-location.ts'
import { type Filter, parseFilter } from '../words/filter.ts'

export const rowsPerPage = 100

/** The rows from `offset` on. */
export interface RowWindow extends RowList {
  readonly offset: number
  readonly filter: Filter
  /** In a list of routes: the names of the global plugins, which the individual rows omit. */
  readonly globalPlugins: readonly string[]
}

/** @param pages  the first and last page number, counting from 0 */
export async function readWindow(
  kind: Kind,
  text: string,
  sort: string,
  pages: readonly [number, number],
): Promise<RowWindow> {
  const owners = kind === plugins ? pluginOwners.map(fieldOf) : kind === routes ? ['service'] : []
  const shares = kind === routes ? ['errors', 'rejected'] : kind === services ? ['rejected'] : []
  const filter = parseFilter(text, ['tag', ...owners, ...shares])
  const { words: search, named } = filter
  const owner = owners.find((name) => named[name])
  const prefix = owner
    ? `/${referencedKinds[owner]?.path}/${encodeURIComponent(String(named[owner]?.[0]))}`
    : ''
  const query = {
    search,
    sort,
    tags: named.tag?.join(),
    ...Object.fromEntries(shares.map((name) => [name, named[name]?.[0]?.replace(/[>%]/g, '') || null])),
  }
  const readPage = async (page: number): Promise<RowList> => {
    const list = await read<RowList>(`${prefix}/${kind.path}`, {
      ...query,
      offset: page * rowsPerPage,
      size: rowsPerPage,
    })
    return kind === routes ? { ...list, data: await withPlugins(list.data) } : list
  }
  const [first, last] = pages
  const offset = first * rowsPerPage
  try {
    const [globalPlugins, ...lists] = await Promise.all([
      kind === routes ? readGlobalPlugins() : [],
      ...Array.from({ length: last - first + 1 }, (_, i) => readPage(first + i)),
    ])
    const data = lists.flatMap(({ data }) => data)
    return { data, total: lists[0]?.total ?? 0, offset, filter, globalPlugins }
  } catch (error) {
    // The name of the owner may be only partly typed so far.
    if (owner && asFailure(error).status === 404)
      return { data: [], total: 0, offset, filter, globalPlugins: [] }
    throw error
  }
}

async function readGlobalPlugins(): Promise<readonly string[]> {
  return (await readEnabledPlugins([{ route: 'null', service: 'null' }])).map(({ name }) => String(name))
}

/** Returns the plugins without a consumer, in the order in which they run. */
async function readEnabledPlugins(scopes: readonly Query[]): Promise<readonly Row[]> {
  const lists = await Promise.all(
    scopes.map((scope) =>
      read<RowList>('/plugins', {
        search: '',
        consumer: 'null',
        consumer_group: 'null',
        size: 1000,
        ...scope,
      }),
    ),
  )
  return inRunOrder(lists.flatMap(({ data }) => data).filter(({ enabled }) => enabled))
}

/** Adds to each route the names of its own plugins and those of its service. */
async function withPlugins(rows: readonly Row[]): Promise<readonly Row[]> {
  if (rows.length === 0) return rows
  const serviceIds = new Set(rows.flatMap(({ service }) => idOf(service) ?? []))
  const all = await readEnabledPlugins([
    { route: rows.map(({ id }) => id).join() },
    ...(serviceIds.size > 0 ? [{ route: 'null', service: [...serviceIds].join() }] : []),
  ])
  return rows.map((row) => {
    const isFor = ({ route, service }: Row) =>
      (!route || idOf(route) === row.id) && (!service || idOf(service) === idOf(row.service))
    return { ...row, plugins: [...new Set(all.filter(isFor).map(({ name }) => String(name)))] }
  })
}
