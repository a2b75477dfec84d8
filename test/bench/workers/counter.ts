// How often threads can count one client, if they do nothing else: the most that the lock of a rate limit
// lets through.
import { once } from 'node:events'
import { availableParallelism } from 'node:os'
import { isMainThread, parentPort, threadId, Worker, workerData } from 'node:worker_threads'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { LocalCounters, localCountersBuffer } from '../../../src/limits/counters/local-counters.ts'
import { markdownTable } from '../../support/measure.ts'

interface Task {
  readonly buffer: SharedArrayBuffer
  readonly counts: number
}

/** @param counts  for each thread */
export async function measureCounter(counts: number): Promise<string> {
  const rows = [['threads on one counter', 'counts/s']]
  for (let threads = 1; threads <= 2 * availableParallelism(); threads *= 2) {
    const task: Task = { buffer: localCountersBuffer(), counts }
    const all = Array.from({ length: threads }, () => new Worker(import.meta.filename, { workerData: task }))
    await Promise.all(all.map((thread) => once(thread, 'message')))
    const startMs = systemClock.monotonic()
    for (const thread of all) thread.postMessage('start')
    await Promise.all(all.map((thread) => once(thread, 'exit')))
    const perS = (1000 * threads * counts) / (systemClock.monotonic() - startMs)
    rows.push([String(threads), perS.toFixed(0)])
  }
  return markdownTable(rows)
}

function count({ buffer, counts }: Task): void {
  const counters = new LocalCounters({ buffer, owner: threadId, clock: systemClock, logger: silentLogger })
  const ask = { table: 'bench', api: 'orders', identifier: 'anna', limits: { hour: 2 ** 31 } }
  for (let i = 0; i < counts; i++) counters.take(ask)
}

if (!isMainThread) parentPort?.once('message', () => count(workerData)).postMessage('ready')
