// The entry point of the thread that owns the files of the local copy, so that a slow disk never blocks the
// main thread.
import { parentPort, workerData } from 'node:worker_threads'
import { systemClock } from '../../base/clock.ts'
import { collectWhenGrown } from '../../base/node-internals/thread-heap.ts'
import { memoryLimit } from '../../base/os/container-memory.ts'
import { MemoryRelease } from '../../base/threads/memory-release.ts'
import { ThreadRpc } from '../../base/threads/thread-rpc.ts'
import { SqliteFolder } from './sqlite-folder.ts'

if (parentPort) new ThreadRpc(parentPort, new SqliteFolder(workerData), ({ message }) => new Error(message))
// V8 would keep the images of several large rows, and no memory budget watches this thread.
if (memoryLimit() < Number.POSITIVE_INFINITY) {
  const collect = collectWhenGrown(8 * 2 ** 20)
  parentPort?.on('message', () => systemClock.after(0, collect))
}
new MemoryRelease({ clock: systemClock })
