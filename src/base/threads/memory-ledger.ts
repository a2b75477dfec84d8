// The part of the memory budget that all threads share: their reservations, and the running jobs. A job is a
// child process that plans, applies or exports a large configuration. Any thread can kill a job, because the
// thread that takes the memory is the first to notice that it is running out.
import { anonymousBytesOf, sendSignal } from '../os/process.ts'

/** One job of each kind can run at a time. A reader's job is one that a read-only token has started. */
const jobKinds = ['reader', 'writer'] as const
export type JobKind = (typeof jobKinds)[number]

export interface JobsUse {
  readonly jobBytes: number
  /** Undefined unless a writer's job is running. */
  readonly writerBytes: number | undefined
  /** True while the kernel frees the memory of a job that has ended. That memory is not in `jobBytes`. */
  readonly isJobEnding: boolean
}

const defaultSystem = { anonymousBytesOf, sendSignal }

export function memoryLedgerBuffer(workers: number): SharedArrayBuffer {
  return new SharedArrayBuffer((jobKinds.length + 1 + workers) * Int32Array.BYTES_PER_ELEMENT)
}

export class MemoryLedger {
  readonly buffer: SharedArrayBuffer
  /** By kind: the process id, its negative once the job has been killed, or 0. */
  readonly #pids: Int32Array
  /** By thread. */
  readonly #reservedKb: Int32Array
  readonly #thread: number
  readonly #system: typeof defaultSystem

  /** @param thread  0 for the main thread, or the number of a worker */
  constructor(buffer = memoryLedgerBuffer(0), thread = 0, system = defaultSystem) {
    this.buffer = buffer
    this.#pids = new Int32Array(buffer, 0, jobKinds.length)
    this.#reservedKb = new Int32Array(buffer, this.#pids.byteLength)
    this.#thread = thread
    this.#system = system
  }

  /** The sum for all threads. */
  get reservedBytes(): number {
    return this.#reservedKb.reduce((sum, _, i) => sum + Atomics.load(this.#reservedKb, i), 0) * 1024
  }

  /** @param bytes  negative to release them */
  addReserved(bytes: number): void {
    Atomics.add(this.#reservedKb, this.#thread, Math.trunc(bytes / 1024))
  }

  /** Releases the reservations of a thread that has died. */
  clearReserved(): void {
    Atomics.store(this.#reservedKb, this.#thread, 0)
  }

  addJob(kind: JobKind, pid: number): void {
    Atomics.store(this.#pids, jobKinds.indexOf(kind), pid)
  }

  /** Call it as soon as the process has exited, before its id can be reused. */
  removeJob(kind: JobKind): void {
    Atomics.store(this.#pids, jobKinds.indexOf(kind), 0)
  }

  /** Kills the job of this kind, and returns false if there is no such job. */
  killJob(kind: JobKind): boolean {
    const index = jobKinds.indexOf(kind)
    const pid = Atomics.load(this.#pids, index)
    if (pid <= 0 || Atomics.compareExchange(this.#pids, index, pid, -pid) !== pid) return false
    this.#system.sendSignal(pid, 'SIGKILL')
    return true
  }

  hasEnded(kind: JobKind): boolean {
    return Atomics.load(this.#pids, jobKinds.indexOf(kind)) < 0
  }

  jobs(): JobsUse {
    const [reader, writer] = [this.#useOf('reader'), this.#useOf('writer')]
    return {
      jobBytes: (reader.bytes ?? 0) + (writer.bytes ?? 0),
      writerBytes: writer.bytes,
      isJobEnding: reader.isEnding || writer.isEnding,
    }
  }

  #useOf(kind: JobKind): { bytes: number | undefined; isEnding: boolean } {
    const pid = Atomics.load(this.#pids, jobKinds.indexOf(kind))
    const bytes = pid > 0 ? this.#system.anonymousBytesOf(pid) : undefined
    return { bytes, isEnding: pid !== 0 && bytes === undefined }
  }
}
