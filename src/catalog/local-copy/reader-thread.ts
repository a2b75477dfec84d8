// The entry point of a thread that reads the local copy for workers. It never waits for a flush of the
// writer, and a stalled disk blocks no worker.

import { type MessagePort, parentPort, workerData } from 'node:worker_threads'
import { systemClock } from '../../base/clock.ts'
import type { SealingKey } from '../../base/keyring.ts'
import { MemoryRelease } from '../../base/threads/memory-release.ts'
import { type CopyQuery, toReply } from '../reader-protocol.ts'
import type { ReaderSetup } from './reader-threads.ts'
import { SqliteFile } from './sqlite-file.ts'

const { path, keyTexts, ports } = workerData as ReaderSetup
const keys = new Map<string, SealingKey>()
for (const text of keyTexts) {
  const key = new (await import('../../base/keyring.ts')).SealingKey(text)
  keys.set(key.id, key)
}
const file = new SqliteFile(path, keys, 'reader')

function handleRequest(request: string): string | null {
  try {
    return toReply(file.findAll(JSON.parse(request) as CopyQuery[]))
  } catch {
    // The worker then falls back to the agent (the main thread), whose own read detects and reports the
    // error.
    return null
  }
}

parentPort?.on('message', (port: MessagePort | 'close') => {
  if (port === 'close') {
    file.close()
    process.exit()
  }
  port.on('message', (request: string) => port.postMessage(handleRequest(request)))
  port.on('close', () => Atomics.sub(ports, 0, 1))
})
new MemoryRelease({ clock: systemClock })
