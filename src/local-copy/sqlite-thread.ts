// The entry of the thread that owns the file of the local copy, so that a slow disk never blocks the agent.
import { parentPort, workerData } from 'node:worker_threads'
import { systemClock } from '../base/clock.ts'
import { releaseStartGarbage } from '../base/os/start-garbage.ts'
import { ThreadRpc } from '../base/threads/thread-rpc.ts'
import { SqliteFile } from './sqlite-file.ts'

if (parentPort) new ThreadRpc(parentPort, new SqliteFile(workerData), ({ message }) => new Error(message))
releaseStartGarbage(systemClock)
