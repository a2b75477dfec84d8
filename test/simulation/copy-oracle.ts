// Checks the simulation's invariants about the local copy of a running node.
import { isDeepStrictEqual } from 'node:util'
import type { Row } from '../../src/base/json.ts'
import type { SimulatedNode } from './node.ts'
import { phantomId } from './phantom-row.ts'
import type { CopiedRow, CopyFile } from './storage.ts'
import type { World } from './world.ts'

/** A stalled disk has processed its queue after this time. */
const backlogMs = 200

/** Rows never change, so a pair that was equal needs no second comparison. */
const equalRows = new WeakMap<CopiedRow, Row>()

/**
 * In every committed state, a complete entity has exactly the rows that the datastore had at the state's
 * stamp.
 */
export function checkCommit(world: World, { label }: SimulatedNode, { state, tables }: CopyFile): undefined {
  const { position, digest } = state.stamp
  const truth = world.datastore.state(digest)
  if (truth?.position !== position) {
    return world.oracle.fail('copy', `${label} commits its copy at ${position}, which the log never had`)
  }
  for (const { name } of state.entities.filter(({ isComplete }) => isComplete)) {
    const id = findDifference(tables.get(name), truth.tables.get(name))
    if (id === undefined) continue
    const image = tables.get(name)?.get(id)?.image ?? 'nothing'
    return world.oracle.fail('copy', `the copy of ${label} has ${image} for ${name} ${id} at ${position}`)
  }
}

/**
 * Returns a function that reports whether the node's copy has been complete and readable ever since this
 * call.
 */
export function watchCopy({ scheduler }: World, { agent, directory, process }: SimulatedNode): () => boolean {
  const [id, startMs] = [agent.copy?.completeId, scheduler.now]
  return () =>
    id !== undefined &&
    id === agent.copy?.completeId &&
    directory.disk?.isHealthySince(startMs - backlogMs) === true &&
    process.resumedAtMs < startMs - backlogMs
}

function findDifference(
  copied: ReadonlyMap<string, CopiedRow> = new Map(),
  rows: ReadonlyMap<string, Row> = new Map(),
): string | undefined {
  return [...new Set([...copied.keys(), ...rows.keys()])].find((id) => {
    const row = copied.get(id)
    return id !== phantomId && !row?.isDamaged && !isEqual(row, rows.get(id))
  })
}

function isEqual(copied: CopiedRow | undefined, row: Row | undefined): boolean {
  if (!copied || !row) return false
  if (equalRows.get(copied) !== row && !isDeepStrictEqual(JSON.parse(copied.image), row)) return false
  equalRows.set(copied, row)
  return true
}
