// A thread that records the peak memory usage of a control group, since the test's own thread is busiest at
// the peak.
import { parentPort, workerData } from 'node:worker_threads'
import { type GroupUse, useOf } from '../../support/node/memory-limit.ts'

const intervalMs = 20

const peak = { unreclaimable: 0, anonymous: 0, shared: 0, socket: 0, file: 0, charged: 0 }

setInterval(() => {
  const use = useOf(workerData)
  for (const kind of Object.keys(peak) as (keyof GroupUse)[]) peak[kind] = Math.max(peak[kind], use[kind])
}, intervalMs)
parentPort?.on('message', () => parentPort?.postMessage(peak))
