// The simulation's reference model: how states of the datastore follow each other, and the response that a
// request must get at each state.
import type { JsonObject, Row } from '../../src/base/json.ts'
import type { State } from './datastore.ts'
import { clientAddress, type SimulatedRequest } from './request.ts'
import { expectedRouteResult, keysForRoute, routePaths } from './routes.ts'
import { rowsOf, type Tables } from './tables.ts'
import { expectedTargetResult, targetPath } from './targets.ts'

/** Whether `later` is `earlier`, or came after it in the same history. */
export function isAtOrAfter(later: State, earlier: State): boolean {
  let state: State | undefined = later
  while (state && state.position > earlier.position) state = state.before
  return state === earlier
}

const known = new WeakMap<State, Map<string, string>>()

/** Returns the expected result of a request at this state, in the format of `sendTo`. */
export function expectedResultAt(state: State, question: SimulatedRequest): string {
  const { path, key, text } = question
  let answers = known.get(state)
  if (!answers) {
    answers = new Map()
    known.set(state, answers)
  }
  let answer = answers.get(text)
  if (answer === undefined) {
    answer = routePaths.includes(path)
      ? expectedRouteResult(state.tables, question)
      : decide(state, path, key)
    answers.set(text, answer)
  }
  return answer
}

function decide({ tables }: State, path: string, key: string | undefined): string {
  if (path === targetPath) return expectedTargetResult(tables)
  const [api] = rowsOf(tables, 'apis', { request_path: path })
  if (!api) return '404'
  const guard = authPluginOf(tables, api)
  const upstream = String(api.upstream_url).replace('http://', '')
  if (!guard) return `200 ${upstream} nobody`
  if (key === undefined) return '401'
  const [credential] = rowsOf(tables, 'keyauth_credentials', { key })
  if (!credential || isLockedOut(tables, api, credential)) return '403'
  return `200 ${upstream} ${credential.consumer_id}`
}

function authPluginOf(tables: Tables, { id }: Row): Row | undefined {
  const guards = rowsOf(tables, 'plugins', { name: 'key-auth' })
  return guards.find(({ api_id }) => api_id === id || api_id === null)
}

/** The consumer's restriction for this API takes precedence over its restriction for all APIs. */
function isLockedOut(tables: Tables, { id }: Row, { consumer_id }: Row): boolean {
  const rows = rowsOf(tables, 'plugins', { name: 'ip-restriction', consumer_id: consumer_id as string })
  const restriction = rows.find(({ api_id }) => api_id === id) ?? rows.find(({ api_id }) => api_id === null)
  if (!restriction) return false
  return !((restriction.config as JsonObject).whitelist as string[]).includes(clientAddress)
}

/** Returns the cache keys that `expectedResultAt` needs. */
export function keysFor({ tables }: State, question: SimulatedRequest): string[] {
  const { path, key } = question
  if (routePaths.includes(path)) return keysForRoute(tables, question)
  const [api] = rowsOf(tables, 'apis', { request_path: path })
  if (!api) return []
  const keys = [`plugins:${api.id}`]
  const guard = authPluginOf(tables, api)
  if (!guard || key === undefined) return keys
  keys.push(`keyauth_credentials:${key}`)
  const [credential] = rowsOf(tables, 'keyauth_credentials', { key })
  const consumer = credential?.consumer_id
  return credential ? [...keys, `consumers:${consumer}`, `consumer_plugins:${consumer}`] : keys
}

/**
 * Returns the value that is cached under a key at a state: a row, or the plugins of an API or of a consumer;
 * null when there is none.
 */
export function valueAt({ tables }: State, key: string): Row | Row[] | null {
  const [family, value] = key.split(':') as [string, string]
  const [, table, by] = /^(gateway_\w+)_(id|key|consumer)$/.exec(family) ?? []
  if (table !== undefined && by !== undefined) {
    const rows = rowsOf(tables, table, { [by]: value })
    return by === 'consumer' ? rows : (rows[0] ?? null)
  }
  if (family === 'plugins') {
    const isOf = ({ api_id }: Row) => api_id === value || api_id === null
    return rowsOf(tables, family, { consumer_id: null }).filter(isOf)
  }
  if (family === 'consumer_plugins') return rowsOf(tables, 'plugins', { consumer_id: value })
  const column = family === 'consumers' ? 'id' : 'key'
  return rowsOf(tables, family, { [column]: value })[0] ?? null
}
