// Measures V8 heaps and triggers garbage collection. Node has no public API that makes V8 return free pages
// to the system, or collect earlier.

import { flushCompileCache } from 'node:module'
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8'
import { measureMemory, runInNewContext } from 'node:vm'
import type { Clock } from '../clock.ts'
import { once } from '../packages.ts'

export interface ThreadHeap {
  /** Leaves out the young generation, which is mostly garbage and adds little to a collection. */
  usedBytes(): number
  /** Collects garbage within about 20 s, in steps that do not stop the thread. V8 keeps the free pages. */
  collect(): Promise<void>
  /** Stops the thread to collect all garbage, and returns the free pages to the system. */
  shrink(): Promise<void>
}

export function ownHeap(clock: Clock): ThreadHeap {
  return {
    usedBytes: oldBytes,
    collect: async () => void (await withoutWarning(measureMemory)),
    async shrink() {
      // Node keeps a copy of each module's compiled code until this is called.
      flushCompileCache()
      // A session within the thread opens no port.
      const session = new (process.getBuiltinModule('node:inspector/promises').Session)()
      session.connect()
      await session.post('HeapProfiler.collectGarbage')
      // The session must outlive the call in which V8 delivers the result.
      clock.after(0, () => session.disconnect())
    },
  }
}

/** Returns the bytes of the calling thread's old objects and buffers, garbage included. */
export function heldBytes(): number {
  return oldBytes() + getHeapStatistics().external_memory
}

function oldBytes(): number {
  return getHeapSpaceStatistics()
    .filter(({ space_name }) => !space_name.startsWith('new_'))
    .reduce((sum, { space_used_size }) => sum + space_used_size, 0)
}

const loadCollector = once(() => {
  setFlagsFromString('--expose-gc')
  return runInNewContext('gc') as NodeJS.GCFunction
})

/** Stops the calling thread for one full collection. */
export function collectNow(): void {
  const collect = loadCollector()
  collect()
  // V8 frees dead buffers in the background, and waits for that when the next collection begins.
  collect({ type: 'minor' })
}

/** Returns a function that runs `collectNow` if the heap has grown by `bytes` since it last did. */
export function collectWhenGrown(bytes: number): () => void {
  const usedBytes = () => getHeapStatistics().used_heap_size
  let collectedBytes = usedBytes()
  return () => {
    if (usedBytes() - collectedBytes < bytes) return
    collectNow()
    collectedBytes = usedBytes()
  }
}

/**
 * Like `collectNow`, but also compacts the heap, shrinks its young generation, and drops Node's copies of
 * compiled code. It takes twice as long.
 */
export function shrinkNow(): void {
  const collect = loadCollector()
  flushCompileCache()
  collect({ type: 'major', execution: 'sync', flavor: 'last-resort' })
  collect({ type: 'minor' })
}

/**
 * Makes all threads collect earlier, which saves a fifth of their heaps and costs CPU time. Does nothing if
 * the user has set these V8 flags.
 */
export function saveMemory(isOn: boolean): void {
  if (/heap.growing.percent|memory.saver.mode/.test(process.execArgv.join())) return
  setFlagsFromString(isOn ? '--memory-saver-mode' : '--no-memory-saver-mode')
  setFlagsFromString(`--heap-growing-percent=${isOn ? 10 : 0}`)
}

/** Suppresses the warning that Node would log because the function is experimental. */
function withoutWarning<T>(call: () => T): T {
  const { emitWarning } = process
  process.emitWarning = () => {}
  try {
    return call()
  } finally {
    process.emitWarning = emitWarning
  }
}
