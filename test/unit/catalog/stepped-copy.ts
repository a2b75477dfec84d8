// The storage of a local copy in memory, for tests that decide when it commits and what its readers reply.
import { MessageChannel, type MessagePort } from 'node:worker_threads'
import { Keyring } from '../../../src/base/keyring.ts'
import type { CopyRows, CopyStorage } from '../../../src/catalog/local-copy/copy-storage.ts'
import { requireVersion } from '../../../src/catalog/local-copy/copy-version.ts'
import type { LocalCopyOptions } from '../../../src/catalog/local-copy/local-copy.ts'
import { toLoggedChange } from '../../../src/event-log/event-pages.ts'
import { type CopyFile, findIn, pageOf, replyOf, written } from '../../simulation/storage.ts'
import { type Datastore, settle } from './world.ts'

/** A worker's batch that has no reply yet. */
export interface Batch {
  /** The copy when the batch arrived. */
  readonly file: CopyFile
  /** Replies from `file`, by default the newest. Null simulates a damaged file. */
  reply(file?: CopyFile | null): Promise<void>
}

export class SteppedCopy implements CopyStorage {
  /** While false, calls wait for `step`, and batches for their `reply`. */
  isAutomatic = true
  readonly batches: Batch[] = []
  /** Every state that was committed, of any copy and history. */
  readonly commits: CopyFile[] = []
  /** The lookups that readers have received. */
  asked = 0
  readonly #calls: (() => void)[] = []
  readonly #ports: MessagePort[] = []
  #copy: CopyFile | undefined
  #successor: { file?: CopyFile } | undefined

  readonly previous: CopyRows = {
    commit: (...commit) =>
      this.#call(() => {
        this.#copy = this.#committed(this.#copy, ...commit)
      }),
    find: (...query) => this.#call(() => findIn(this.#copy as CopyFile, ...query)),
    page: (...range) => this.#call(() => pageOf(this.#copy as CopyFile, ...range)),
  }
  get incoming(): CopyRows {
    throw new TypeError('these tests transfer no copy')
  }
  clearIncoming: CopyStorage['clearIncoming'] = async () => {}
  readState: CopyStorage['readState'] = () => this.#call(() => this.#copy?.state)
  findTampering: CopyStorage['findTampering'] = async () => undefined
  find: CopyStorage['find'] = (...query) => this.#call(() => findIn(this.#newest, ...query))
  page: CopyStorage['page'] = (...range) => this.#call(() => pageOf(this.#newest, ...range))
  commit: CopyStorage['commit'] = (...commit) =>
    this.#call(() => {
      if (this.#successor) this.#successor = { file: this.#committed(this.#successor.file, ...commit) }
      else this.#copy = this.#committed(this.#copy, ...commit)
    })

  /** Leaves the readers open, so that their replies can come from a copy that was replaced. */
  beginNextCopy(): Promise<void> {
    return this.#call(() => {
      this.#successor = {}
    })
  }

  promote(): Promise<undefined> {
    return this.#call(() => {
      this.#copy = this.#successor?.file
      this.#successor = undefined
      return undefined
    })
  }

  connect(): MessagePort {
    const { port1, port2 } = new MessageChannel()
    this.#ports.push(port1)
    port1.on('message', (request: string) => {
      const reply = async (file: CopyFile | null = this.#copy as CopyFile) => {
        port1.postMessage(file && replyOf(file, request))
        await settle()
        await settle()
      }
      this.asked += JSON.parse(request).length
      if (this.isAutomatic) void reply()
      else this.batches.push({ file: this.#copy as CopyFile, reply })
    })
    return port2
  }

  /** Runs the oldest call that waits. */
  step(): Promise<void> {
    this.#calls.shift()?.()
    return settle()
  }

  /** Runs all waiting calls, and all calls that follow from them. */
  resume(): void {
    this.isAutomatic = true
    for (const call of this.#calls.splice(0)) call()
    for (const batch of this.batches.splice(0)) void batch.reply()
  }

  /** Drops the half-built next copy, as a restart of the process does. */
  dropSuccessor(): void {
    this.#successor = undefined
  }

  /** Simulates the exit of the reader threads. */
  closeReaders(): void {
    for (const port of this.#ports.splice(0)) port.close()
  }

  get #newest(): CopyFile {
    return (this.#successor ? this.#successor.file : this.#copy) as CopyFile
  }

  #committed(
    before: CopyFile | undefined,
    ...[state, writes, follows]: Parameters<CopyRows['commit']>
  ): CopyFile {
    requireVersion(before?.state, follows)
    const file = { state, tables: written(before?.tables, writes) }
    this.commits.push(file)
    return file
  }

  async #call<T>(run: () => T): Promise<T> {
    const attempt = async () => run()
    if (this.isAutomatic) return attempt()
    return new Promise((resolve) => this.#calls.push(() => resolve(attempt())))
  }
}

/** Returns one transaction per page. */
export function logOf(datastore: Datastore, firstKept = 0): Pick<LocalCopyOptions, 'log' | 'eventPages'> {
  return {
    log: {
      async read({ position, digest }) {
        if (position < firstKept) return { kind: 'jump', reason: 'pruned' }
        if (datastore.stampAt(position).digest !== digest) return { kind: 'other-history' }
        return { kind: 'events', events: datastore.transaction(position + 1), more: true }
      },
    },
    eventPages: {
      async read({ after, operation }) {
        const all = datastore.transaction(after + 1).map((event) => toLoggedChange(event, new Keyring([])))
        const events = all.filter((event) => event.operation === operation)
        const digest = (after >= firstKept && datastore.stampAt(after).digest) || null
        return { events, until: after + all.length, head: datastore.head, firstKept, digest }
      },
    },
  }
}
