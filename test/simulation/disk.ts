// The disk of a simulated machine. A write reaches the page cache first and is durable only after its flush,
// so it survives a kill sooner than a power loss.
import type { Random } from '../../src/base/random.ts'
import { pick } from './chance.ts'
import type { Process } from './process.ts'
import type { Scheduler } from './scheduler.ts'

export type FileName = 'receipt' | 'copy'

/** An operation waits for the end of a stall, and is rejected during a failure. */
export interface DiskProblem {
  readonly kind: 'stall' | 'failure'
  readonly files: readonly FileName[]
  /** Default: reads are affected, too. */
  readonly sparesReads?: boolean
}

/** Most steps take a millisecond or two. A few are slow enough for a message to overtake them. */
const stepMs = { most: 2, slowPart: 0.05, slowMost: 40 } as const

export class Disk {
  /** The copies that were set aside, oldest first. */
  readonly aside: unknown[] = []
  /** Changes when another file, or none, takes the place of the copy. */
  copyInode = 0
  readonly #scheduler: Scheduler
  readonly #random: Random
  /**
   * The durable content of each file comes first, then its unflushed versions. Undefined stands for no
   * content.
   */
  readonly #versions: Record<FileName, unknown[]> = { receipt: [undefined], copy: [undefined] }
  readonly #troubles = new Set<DiskProblem>()
  readonly #stalled: (() => void)[] = []
  #troubledUntilMs = Number.NEGATIVE_INFINITY

  constructor(scheduler: Scheduler, random: Random) {
    this.#scheduler = scheduler
    this.#random = random
  }

  /** Returns the content that a read would find now. */
  peek<T>(file: FileName): T | undefined {
    return this.#versions[file].at(-1) as T | undefined
  }

  async read<T>(process: Process, file: FileName): Promise<T | undefined> {
    await this.access(process, file, 'read')
    return this.peek(file)
  }

  /** The caller must not change it afterwards. */
  async write(process: Process, file: FileName, content: unknown): Promise<void> {
    await this.access(process, file, 'write')
    this.#versions[file].push(content)
  }

  async flush(process: Process, file: FileName): Promise<void> {
    await this.access(process, file, 'write')
    this.#versions[file] = [this.peek(file)]
  }

  /**
   * Each file keeps its durable content, or at random a later one. A receipt (the record of acknowledged
   * changes) may also be torn.
   */
  losePower(): void {
    const survivor = (versions: readonly unknown[]) =>
      this.#random.fraction() < 0.7 ? versions[0] : pick(this.#random, versions)
    const { receipt, copy } = this.#versions
    this.#versions.receipt = [survivor(receipt.length > 1 ? [...receipt, undefined] : receipt)]
    this.#versions.copy = [survivor(copy)]
  }

  /** Changes a file behind the back of the node. */
  overwrite(file: FileName, content: unknown): void {
    this.#versions[file] = [content]
    this.#troubledUntilMs = this.#scheduler.now
  }

  /** Someone deletes the copy of a running node, or moves another one to its place. */
  replaceCopy(content: unknown): void {
    this.overwrite('copy', content)
    this.copyInode++
  }

  /** Returns a healthy disk with the same files. */
  clone(): Disk {
    const clone = new Disk(this.#scheduler, this.#random)
    for (const file of ['receipt', 'copy'] as const) clone.#versions[file] = [this.peek(file)]
    return clone
  }

  /** Returns the call that ends the problem. */
  trouble(trouble: DiskProblem): () => void {
    this.#troubles.add(trouble)
    return () => {
      if (!this.#troubles.delete(trouble)) return
      this.#troubledUntilMs = this.#scheduler.now
      for (const retry of this.#stalled.splice(0)) this.#scheduler.after(0, retry)
    }
  }

  isHealthySince(atMs: number): boolean {
    return this.#troubles.size === 0 && this.#troubledUntilMs < atMs
  }

  /**
   * Takes the time of one operation, and applies the active disk problems. Never settles for a process that
   * dies meanwhile.
   */
  access(process: Process, file: FileName, access: 'read' | 'write'): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const has = (kind: DiskProblem['kind']) =>
      [...this.#troubles].some(
        (one) => one.kind === kind && one.files.includes(file) && !(one.sparesReads && access === 'read'),
      )
    const attempt = () => {
      if (has('stall')) this.#stalled.push(attempt)
      else if (has('failure')) process.deliver(() => reject(ioError(access)))
      else process.deliver(resolve)
    }
    const isSlow = this.#random.fraction() < stepMs.slowPart
    this.#scheduler.after((isSlow ? stepMs.slowMost : stepMs.most) * this.#random.fraction(), attempt)
    return promise
  }
}

function ioError(access: string): Error {
  return Object.assign(new Error(`EIO: i/o error, ${access}`), { code: 'EIO' })
}
