// A memory budget whose free part a test sets.
import { type Memory, unlimitedMemory } from '../../../src/base/threads/memory-budget.ts'

export interface FixedMemory extends Memory {
  freeBytes: number
  reservableBytes: number
  /** The bytes of the reservations that have not been released. */
  reservedBytes: number
}

export function fixedMemory(reservableBytes: number): FixedMemory {
  const memory: FixedMemory = {
    ...unlimitedMemory,
    reservableBytes,
    freeBytes: reservableBytes,
    reservedBytes: 0,
    reserve(bytes) {
      if (memory.reservedBytes + bytes > memory.freeBytes) return undefined
      memory.reservedBytes += bytes
      return {
        release() {
          memory.reservedBytes -= bytes
        },
      }
    },
  }
  return memory
}
