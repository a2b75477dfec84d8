// An upstream with targets in the simulation: the deployments that change its servers, and its targets at
// each state.
import type { Row } from '../../src/base/json.ts'
import type { StoreTransaction } from '../../src/datastore/rows/store.ts'
import { gatewayTables } from '../../src/model/stored.ts'
import { type Changes, rowsOf, type Tables } from './tables.ts'

/** The relative frequency of each operation. */
export const targetWeights = {
  'add target': 12,
  'remove target': 12,
  'change weight of target': 12,
}
export type TargetOperation = keyof typeof targetWeights

/** The path of the route to the upstream. */
export const targetPath = '/t0'
const name = 'pool'
/** The first target is never removed, so that requests always get a response. */
const [stays, ...others] = [1, 2, 3, 4].map((i) => `10.1.0.${i}:80`) as [string, ...string[]]

const { services, routes, upstreams, targets } = gatewayTables

export function populateTargets(changes: Changes, made: () => { id: string; created_at: number }): void {
  const upstream = changes.insert(upstreams, { name }, made()).id as string
  for (const target of [stays, ...others]) changes.insert(targets, { upstream, target, weight: 100 }, made())
  const service = changes.insert(
    services,
    { name, protocol: 'http', host: name, port: 80, enabled: true },
    made(),
  ).id as string
  const route = { name, paths: [targetPath], protocols: ['http'], strip_path: true, service }
  changes.insert(routes, route, made())
}

/**
 * Returns the transaction body of an operation, or undefined if there is no row to apply it to.
 * @param draw  a random number in [0, 1)
 */
export function targetWriteOf(
  kind: TargetOperation,
  tables: Tables,
  draw: number,
): ((transaction: StoreTransaction) => Promise<unknown>) | undefined {
  if (kind === 'add target') {
    const upstream = rowsOf(tables, upstreams.name)[0]?.id as string
    const target = others[Math.floor(draw * others.length)] as string
    return (transaction) => transaction.insert(targets, { upstream, target, weight: 100 })
  }
  const removable = rowsOf(tables, targets.name).filter(({ target }) => target !== stays)
  const row = removable[Math.floor(draw * removable.length)]
  if (!row) return undefined
  const where = { id: row.id as string }
  if (kind === 'remove target') return (transaction) => transaction.remove(targets, where)
  const revise = (current: Row) => ({ ...current, weight: current.weight === 0 ? 100 : 0 })
  return (transaction) => transaction.update(targets, where, revise)
}

/**
 * Returns the expected result of a request for `targetPath`, in the format of `sendTo`. A lost history can
 * remove all targets.
 */
export function expectedTargetResult(tables: Tables): string {
  return rowsOf(tables, routes.name, { name }).length > 0 ? '200 target nobody' : '404'
}

/** Whether requests may go to the target. */
export function hasTarget(tables: Tables, target: string): boolean {
  return rowsOf(tables, targets.name, { target }).some(({ weight }) => Number(weight) > 0)
}

/** Returns the id of the only upstream. A history that was rewritten has the same name under another id. */
export function upstreamIdOf(tables: Tables): unknown {
  return rowsOf(tables, upstreams.name)[0]?.id
}
