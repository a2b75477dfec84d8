// Starts the threads that read the local copy for workers, each when the first of its workers requests one.
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads'
import type { Keyring } from '../../base/keyring.ts'

export interface ReaderSetup {
  readonly path: string
  /** A copy uses one key for its entire lifetime, so a reader needs no later keys. */
  readonly keyTexts: readonly string[]
  /** Counts the connected workers, in shared memory. */
  readonly ports: Int32Array
}

interface Reader extends Pick<ReaderSetup, 'ports'> {
  readonly thread: Worker
  readonly ended: Promise<unknown>
}

/** A read takes about a quarter of the time of a request that misses the cache. */
const workersPerReader = 4

export class ReaderThreads {
  readonly #path: string
  readonly #keyring: Keyring
  readonly #readers = new Set<Reader>()

  constructor(path: string, keyring: Keyring) {
    this.#path = path
    this.#keyring = keyring
  }

  connect(): MessagePort {
    const hasCapacity = ({ ports }: Reader) => Atomics.load(ports, 0) < workersPerReader
    const { thread, ports } = this.#readers.values().find(hasCapacity) ?? this.#start()
    const { port1, port2 } = new MessageChannel()
    Atomics.add(ports, 0, 1)
    thread.postMessage(port1, [port1])
    return port2
  }

  /** Resolves once no reader has the file open. */
  async close(): Promise<void> {
    for (const { thread } of this.#readers) thread.postMessage('close')
    await Promise.all([...this.#readers].map(({ ended }) => ended))
  }

  #start(): Reader {
    const ports = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
    const keyTexts = [...this.#keyring.keys].map((key) => key.reveal())
    const thread = startCopyThread('reader-thread', {
      path: this.#path,
      keyTexts,
      ports,
    } satisfies ReaderSetup)
    // An error ends the thread and closes its ports. Workers then request another reader from the agent.
    thread.on('error', () => {}).unref()
    const reader = { thread, ports, ended: new Promise((resolve) => thread.once('exit', resolve)) }
    this.#readers.add(reader)
    void reader.ended.then(() => this.#readers.delete(reader))
    return reader
  }
}

export function startCopyThread(entry: 'sqlite-thread' | 'reader-thread', workerData: unknown): Worker {
  const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
  return new Worker(new URL(`./${entry}.${extension}`, import.meta.url), {
    workerData,
    name: 'troop local copy',
    // Node 24.9 marks node:sqlite as experimental.
    execArgv: ['--disable-warning=ExperimentalWarning'],
    // The thread keeps little between calls, so a larger heap would hold only garbage. This applies only
    // under a memory limit of 512 MB or less. Other nodes run with `--max-semi-space-size`, which overrides
    // it in every thread (node/host/heap-flags.ts).
    resourceLimits: { maxYoungGenerationSizeMb: 4 },
  })
}
