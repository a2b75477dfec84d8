// Simulated faults in which someone changes a running node's files without its knowledge.
import { withCopy } from './copy-faults.ts'
import type { FaultSpec } from './faults.ts'

export const tamperFaults = {
  'copy deleted': {
    forMs: [0, 1],
    begin(world, [who]) {
      const disk = withCopy(world, who)?.directory.disk
      disk?.replaceCopy(undefined)
      return disk && (() => {})
    },
  },
  /**
   * When the fault ends, the node's copy is replaced by its own copy from the start of the fault, or by
   * another node's.
   */
  'copy replaced': {
    forMs: [100, 3000],
    begin(world, [who, whose]) {
      const node = withCopy(world, who)
      const backup = (whose < 0.6 ? node : withCopy(world, whose))?.directory.disk?.peek('copy')
      if (!node || !backup) return undefined
      return () => node.serves() && node.directory.disk?.replaceCopy(backup)
    },
  },
} as const satisfies Readonly<Record<string, FaultSpec>>
