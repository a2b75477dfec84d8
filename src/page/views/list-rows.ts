// Reads the rows of a list. The Admin API filters, sorts and pages them.
import type { Row } from '../../base/json.ts'
import { inRunOrder } from '../forms/schema.ts'
import { idOf, type Kind, plugins, referencedKinds, routes } from '../kinds.ts'
import { asFailure, type RowList, read } from '../state/admin-client.ts'
import { type Filter, parseFilter } from '../words/filter.ts'

export const pageRows = 100

/** The rows from `offset` on. */
export interface RowWindow extends RowList {
  readonly offset: number
  readonly filter: Filter
}

/** @param pages  the numbers of the first and the last, from 0 */
export async function readWindow(
  kind: Kind,
  text: string,
  sort: string,
  pages: readonly [number, number],
): Promise<RowWindow> {
  const owners = kind === plugins ? ['route', 'service', 'consumer'] : kind === routes ? ['service'] : []
  const filter = parseFilter(text, ['tag', ...owners, ...(kind === routes ? ['errors'] : [])])
  const { words: search, named } = filter
  const owner = owners.find((name) => named[name])
  const prefix = owner
    ? `/${referencedKinds[owner]?.path}/${encodeURIComponent(String(named[owner]?.[0]))}`
    : ''
  const query = {
    search,
    sort,
    tags: named.tag?.join(),
    errors: named.errors?.[0]?.replace(/[>%]/g, '') || null,
  }
  const readPage = async (page: number): Promise<RowList> => {
    const list = await read<RowList>(`${prefix}/${kind.path}`, {
      ...query,
      offset: page * pageRows,
      size: pageRows,
    })
    return kind === routes ? { ...list, data: await withPlugins(list.data) } : list
  }
  const [first, last] = pages
  const offset = first * pageRows
  try {
    const lists = await Promise.all(Array.from({ length: last - first + 1 }, (_, i) => readPage(first + i)))
    return { data: lists.flatMap(({ data }) => data), total: lists[0]?.total ?? 0, offset, filter }
  } catch (error) {
    // The name of the owner may be half typed.
    if (owner && asFailure(error).status === 404) return { data: [], total: 0, offset, filter }
    throw error
  }
}

/** Adds to each route the names of the plugins that run for all its requests. */
async function withPlugins(rows: readonly Row[]): Promise<readonly Row[]> {
  if (rows.length === 0) return rows
  const serviceIds = new Set(rows.flatMap(({ service }) => idOf(service) ?? []))
  const scopes = [
    { route: rows.map(({ id }) => id).join() },
    { route: 'null', service: [...serviceIds].join() },
    { route: 'null', service: 'null' },
  ]
  const lists = await Promise.all(
    scopes.map((scope) => read<RowList>('/plugins', { search: '', consumer: 'null', size: 1000, ...scope })),
  )
  const all = await inRunOrder(lists.flatMap(({ data }) => data).filter(({ enabled }) => enabled))
  return rows.map((row) => {
    const isFor = ({ route, service }: Row) =>
      (!route || idOf(route) === row.id) && (!service || idOf(service) === idOf(row.service))
    return { ...row, plugins: [...new Set(all.filter(isFor).map(({ name }) => String(name)))] }
  })
}
