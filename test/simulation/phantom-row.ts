// A row that all copies have and the datastore lacks, as after a delete without an event. Once a node has
// found it, C4 requires that all nodes drop it. No request looks up the row, so the other invariants still
// hold.
import { withCopy } from './copy-faults.ts'
import type { Disk } from './disk.ts'
import type { FaultSpec } from './faults.ts'
import type { SimulatedNode } from './node.ts'
import type { CopyFile } from './storage.ts'

export const phantomId = '00000000-0000-4000-8000-00000000dead'
const table = 'keyauth_credentials'

export const phantomFaults = {
  /** At its end, the cache of one node is purged. */
  'row deleted without an event': {
    forMs: [0, 3000],
    begin(world, [who]) {
      // A second difference in a large table would be announced an hour later.
      if (world.marks.counts.has('fault: row deleted without an event')) return undefined
      world.expectedErrors.add('the datastore has lost changes')
      for (const disk of world.disks) addPhantom(disk)
      return () => withCopy(world, who)?.agent.catalog.purgeAll()
    },
  },
} as const satisfies Readonly<Record<string, FaultSpec>>

export function hasPhantom({ directory }: SimulatedNode): boolean {
  return directory.disk?.peek<CopyFile>('copy')?.tables.get(table)?.has(phantomId) === true
}

function addPhantom(disk: Disk): void {
  const file = disk.peek<CopyFile>('copy')
  const lookups = file?.state.entities.find(({ name }) => name === table)?.lookups
  if (!file || !lookups) return
  const image = JSON.stringify({ id: phantomId, key: phantomId, consumer_id: phantomId, created_at: 0 })
  const rows = new Map(file.tables.get(table)).set(phantomId, { image, keys: lookups.map(() => phantomId) })
  disk.overwrite('copy', { ...file, tables: new Map(file.tables).set(table, rows) })
}
