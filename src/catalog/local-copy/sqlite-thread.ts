// The entry point of the thread that owns the files of the local copy, so that a slow disk never blocks the
// main thread.
import { parentPort, workerData } from 'node:worker_threads'
import { systemClock } from '../../base/clock.ts'
import { MemoryRelease } from '../../base/threads/memory-release.ts'
import { ThreadRpc } from '../../base/threads/thread-rpc.ts'
import { SqliteFolder } from './sqlite-folder.ts'

if (parentPort) new ThreadRpc(parentPort, new SqliteFolder(workerData), ({ message }) => new Error(message))
new MemoryRelease({ clock: systemClock })
