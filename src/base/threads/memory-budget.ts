// One budget for all that traffic makes a node hold. Its use is measured rather than added up, so it includes
// TLS buffers, garbage, and the data of plugins. Each thread measures the whole container, and reacts to
// the resulting pressure. See docs/reference/overload.md "Memory".
import type { Socket } from 'node:net'
import type { Clock, Timer } from '../clock.ts'
import type { MemoryReading } from '../os/container-memory.ts'
import { type JobUse, jobsToEnd, keptForWriter, takenByWriter, writerReserveBytes } from './job-limits.ts'
import { MemoryLedger } from './memory-ledger.ts'
import { Pressure, type PressureThresholds, pressureAt } from './memory-pressure.ts'

export interface Reservation {
  /** Call it once. */
  release(): void
}

/** Records that wait for a receiver, and that the node can do without. */
export interface Backlog {
  /** Returns the bytes that wait. */
  size(): number
  /** Drops the oldest records, and counts them. */
  shrinkTo(bytes: number): void
}

/** The budget's interface for the components of a thread. */
export interface Memory {
  readonly pressure: Pressure
  /** A reservation above this size can never succeed. Infinity without a memory limit. */
  readonly reservableBytes: number
  /** The largest piece of a body that a transfer should take at once. */
  readonly chunkBytes: number
  /** See connection-pacer.ts. */
  readonly newConnectionsMax: number
  /**
   * Measures again if the last measurement may be outdated. Call it wherever input takes memory, since no
   * timer fires while the event loop reads a thousand sockets in a row.
   */
  readonly check: () => void
  /**
   * True if a destination may open another request or connection.
   * @param taken  the number that all destinations have open
   * @param held   this destination's part of `taken`
   * @param isLongLived  true for a WebSocket. It keeps its memory, so it is rejected a little earlier.
   */
  admits(taken: number, held: number, isLongLived?: boolean): boolean
  /** True if the budget is full, and so many requests or connections can be the cause. */
  isFilledBy(taken: number): boolean
  /**
   * True if one synchronous step may allocate `bytes`. Nothing can react before that step ends.
   * @param taken  the number of open requests
   */
  admitsSpike(taken: number, bytes: number): boolean
  /**
   * Reserves memory for one synchronous step, such as parsing a body. All threads count the bytes as used
   * until they are released. Returns undefined if they do not fit, even after a garbage collection.
   */
  reserve(bytes: number): Reservation | undefined
  /** Lets the budget suspend reads from a socket that carries traffic, until it closes. */
  track(socket: Socket): void
  /** Calls `listener` every `sweepMs` while there is pressure. Returns a function that removes it. */
  onPressure(listener: () => void): () => void
  /** Shrinks `backlog` towards its share under pressure. Returns a function that removes it. */
  addBacklog(backlog: Backlog): () => void
}

export const chunkBytesMax = 64 * 1024
/** One TLS record. Smaller chunks cost far more CPU time, and so keep their transfers open for longer. */
const chunkBytesMin = 16 * 1024

const emptyReservation: Reservation = { release() {} }

export const unlimitedMemory: Memory = {
  pressure: Pressure.none,
  reservableBytes: Number.POSITIVE_INFINITY,
  chunkBytes: chunkBytesMax,
  newConnectionsMax: Number.POSITIVE_INFINITY,
  check() {},
  admits: () => true,
  isFilledBy: () => false,
  admitsSpike: () => true,
  reserve: () => emptyReservation,
  track() {},
  onPressure: () => () => {},
  addBacklog: () => () => {},
}

export interface MemoryUse extends MemoryReading, JobUse {
  /** The node's open requests or client connections, whichever is more. */
  readonly transfers: number
}

export interface MemoryBudgetOptions {
  readonly thresholdsOf: (limitBytes: number, otherBytes: number) => PressureThresholds
  readonly clock: Clock
  readonly measure: () => MemoryUse
  readonly ledger?: MemoryLedger
  /** Collects this thread's garbage now. */
  readonly collect?: () => void
  /** Returns the spare pages of this thread's heap. */
  readonly shrink?: () => void
  /** Called for each measurement. Returns true if it has freed memory, which outdates the result. */
  readonly relieve?: () => boolean
  /** Called when backlogs have dropped records. */
  readonly onDropped?: () => void
  readonly onMeasured?: () => void
  readonly onTracked?: ((socket: Socket) => void) | undefined
}

export const sweepMs = 250

/** A node with much room is measured at least this often, since its limit can be lowered. */
const sweepMsMax = 2000

/** Traffic fills memory no faster than this, so the room that is left tells when to measure again. */
const growthBytesPerMs = 2 * 2 ** 20

/** A transfer holds a chunk for its receiver, one for the disk and one from the disk. The rest is garbage. */
const chunksPerTransfer = 4

/** A connection with the first reads of a body, in the kernel and in node:tls. */
const bytesPerNewConnection = 448 * 1024

/** The backlogs of a thread share this part of the budget, which they keep however full it is. */
const backlogPart = 1 / 48

/** A burst may use the reserve for this long before anything is rejected. */
export const graceMs = 1000

/** Fewer requests or connections cannot fill a node, so rejecting them would not help. */
const takenMin = 64
/** Even under critical pressure, a node serves a destination with fewer open requests. */
const heldMin = 4

/** An idle node with one worker uses this much. */
const nodeBytesMin = 80 * 2 ** 20

/** The kernel keeps filling the socket buffers of open transfers while a thread is busy with one step. */
const inflowBytesPerTransfer = 256 * 1024
const inflowBytesMax = 12 * 2 ** 20

/** Shrinking a heap returns no more than this, so a larger shortage does not justify the pause. */
const spareBytesMax = 40 * 2 ** 20

export class MemoryBudget implements Memory {
  pressure: Pressure = Pressure.none
  /** The last measurement. */
  use: MemoryUse
  thresholds: PressureThresholds
  /**
   * The use that traffic has to share the budget with. It includes reservations, but not jobs, because a job
   * is ended before it causes a request to be rejected.
   */
  usedBytes = 0
  readonly sockets = new Set<Socket>()
  readonly ledger: MemoryLedger
  readonly #options: MemoryBudgetOptions
  readonly #listeners = new Set<() => void>()
  readonly #backlogs = new Set<Backlog>()
  readonly #untrack: (this: Socket) => void
  /** The use when the node last had hardly any traffic. */
  #restingBytes = 0
  #validUntil = 0
  #hadRoomAt = Number.NEGATIVE_INFINITY
  /** The room after the last garbage collection that did not free enough. */
  #collectedRoom = { bytes: 0, at: Number.NEGATIVE_INFINITY }
  #timer: Timer | undefined

  constructor(options: MemoryBudgetOptions) {
    const { sockets } = this
    this.#options = options
    this.ledger = options.ledger ?? new MemoryLedger()
    this.use = options.measure()
    this.thresholds = options.thresholdsOf(this.use.limitBytes, 0)
    this.#untrack = function () {
      sockets.delete(this)
    }
  }

  /** Keeps no process alive. */
  start(): void {
    this.#sweep()
  }

  /** Transfers hold a few chunks each, so chunks shrink until those of all transfers fit. */
  get chunkBytes(): number {
    const roomBytes = Math.max(0, this.thresholds.critical - this.usedBytes)
    const share = roomBytes / chunksPerTransfer / Math.max(this.use.transfers, this.sockets.size / 2, 1)
    return share >= chunkBytesMax ? chunkBytesMax : Math.max(chunkBytesMin, 2 ** Math.floor(Math.log2(share)))
  }

  get newConnectionsMax(): number {
    return (this.#filledBytes - this.usedBytes) / bytesPerNewConnection
  }

  get reservableBytes(): number {
    return this.#isLimited ? this.thresholds.ceiling - nodeBytesMin : Number.POSITIVE_INFINITY
  }

  readonly check = (): void => {
    if (this.#options.clock.monotonic() >= this.#validUntil) this.measure()
  }

  measure(): MemoryUse {
    const { clock, relieve, onMeasured } = this.#options
    const hadPressure = this.pressure > Pressure.none
    this.#read()
    if (relieve?.()) {
      this.#read()
      if (this.pressure >= Pressure.moderate) this.#shrinkBacklogs()
    }
    this.#validUntil = clock.monotonic() + this.#validMs
    onMeasured?.()
    if (this.pressure > Pressure.none && !hadPressure) this.#scheduleSweep()
    return this.use
  }

  /** As in base/admission.ts, the number that counts as few falls with the square of the free reserve. */
  admits(taken: number, held: number, isLongLived = false): boolean {
    // The use already includes the reserve of a writer that is running.
    const keepsReserve = isLongLived && this.use.writerBytes === undefined
    const usedBytes = this.usedBytes + (keepsReserve ? keptForWriter(this.thresholds) : 0)
    if (!this.#isExceededBy(taken, usedBytes) || (this.#isInGrace && !isLongLived)) return true
    const { high, severe } = this.thresholds
    const freePart = Math.max(0, severe - usedBytes) / (severe - high)
    return held < Math.max(heldMin, (taken / 8) * freePart ** 2)
  }

  isFilledBy(taken: number): boolean {
    return this.#isExceededBy(taken) && !this.#isInGrace
  }

  /** A spike is garbage at once, so it may briefly exceed the critical level. */
  admitsSpike(taken: number, bytes: number): boolean {
    if (this.pressure === Pressure.none) return true
    const { severe, critical, extreme } = this.thresholds
    const reserveBytes = critical - severe
    const isTrafficToBlame = taken >= takenMin && this.usedBytes > this.#restingBytes + 2 * reserveBytes
    const fitsBesideTraffic = this.pressure < Pressure.severe && this.usedBytes + bytes <= extreme
    if (isTrafficToBlame) return fitsBesideTraffic && this.#makeRoom(bytes)
    if (!this.#makeRoom(bytes)) this.#freeUp(bytes)
    return this.#makeRoom(bytes)
  }

  reserve(bytes: number): Reservation | undefined {
    if (!this.#isLimited) return emptyReservation
    if (bytes > this.reservableBytes) return undefined
    const { ledger } = this
    const inflowBytes = Math.min(inflowBytesMax, this.use.transfers * inflowBytesPerTransfer)
    this.#freeUp(bytes + inflowBytes)
    // Adding before checking keeps two threads from taking the same room.
    ledger.addReserved(bytes)
    const release = () => {
      ledger.addReserved(-bytes)
      this.#validUntil = 0
    }
    if (this.#makeRoom(inflowBytes)) return { release }
    release()
    return undefined
  }

  track(socket: Socket): void {
    this.sockets.add(socket.on('close', this.#untrack))
    this.check()
    this.#options.onTracked?.(socket)
  }

  onPressure(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  addBacklog(backlog: Backlog): () => void {
    this.#backlogs.add(backlog)
    return () => void this.#backlogs.delete(backlog)
  }

  /** Drops a part at a time, since only the next collection shows whether that was enough. */
  #shrinkBacklogs(): void {
    const waiting = [...this.#backlogs].filter((backlog) => backlog.size() > 0)
    const shareBytes = (this.thresholds.high * backlogPart) / waiting.length
    for (const backlog of waiting.filter((backlog) => backlog.size() > shareBytes)) {
      backlog.shrinkTo(this.pressure >= Pressure.high ? shareBytes : Math.max(shareBytes, backlog.size() / 2))
      this.#options.onDropped?.()
    }
  }

  #isExceededBy(taken: number, usedBytes = this.usedBytes): boolean {
    return usedBytes > this.#filledBytes && taken >= takenMin
  }

  /** The use from which traffic is the cause. Beside a large configuration, it may also use the reserves. */
  get #filledBytes(): number {
    const { high, critical } = this.thresholds
    return Math.min(critical, Math.max(high, this.#restingBytes + critical - high))
  }

  get #isLimited(): boolean {
    return this.use.limitBytes < Number.POSITIVE_INFINITY
  }

  get #isInGrace(): boolean {
    return this.pressure < Pressure.severe && this.#options.clock.monotonic() - this.#hadRoomAt < graceMs
  }

  get #validMs(): number {
    const roomBytes = this.thresholds.moderate - Math.max(this.usedBytes, this.use.usedBytes)
    return Math.max(1, Math.min(sweepMsMax, roomBytes / growthBytesPerMs))
  }

  #read(): void {
    const { measure, thresholdsOf, clock } = this.#options
    const use = measure()
    const thresholds = thresholdsOf(
      use.limitBytes,
      use.usedBytes - use.ownBytes - use.jobBytes - use.socketBytes,
    )
    const settledBytes = use.usedBytes - use.jobBytes
    this.use = use
    this.thresholds = thresholds
    this.usedBytes = settledBytes + takenByWriter(use, thresholds) + this.ledger.reservedBytes
    if (use.transfers < takenMin || settledBytes < this.#restingBytes) this.#restingBytes = settledBytes
    this.pressure = pressureAt(this.usedBytes, thresholds)
    // A job can make the node drop optional data.
    if (this.pressure === Pressure.none && use.usedBytes > thresholds.moderate)
      this.pressure = Pressure.moderate
    if (this.pressure < Pressure.high) this.#hadRoomAt = clock.monotonic()
    this.#endJobs()
  }

  /** Measures, and frees this thread's garbage and spare pages as far as `bytes` need it. */
  #freeUp(bytes: number): void {
    const { collect, shrink, clock } = this.#options
    const measureLack = () =>
      this.measure().usedBytes + this.ledger.reservedBytes + bytes - this.thresholds.ceiling
    if (measureLack() <= 0) return
    // Waiting bodies ask again and again, and clients retry. They must not stop the thread each time.
    if (bytes > this.#collectedRoom.bytes && clock.monotonic() < this.#collectedRoom.at + graceMs) return
    collect?.()
    let lackingBytes = measureLack()
    if (lackingBytes > 0 && lackingBytes < spareBytesMax) {
      shrink?.()
      lackingBytes = measureLack()
    }
    if (lackingBytes > 0) this.#collectedRoom = { bytes: bytes - lackingBytes, at: clock.monotonic() }
  }

  /** Returns true if `bytes` fit beside the reservations, and then ends the jobs that are in their way. */
  #makeRoom(bytes: number): boolean {
    const { usedBytes, jobBytes, writerBytes } = this.use
    const keptBytes = writerBytes === undefined ? 0 : writerReserveBytes
    const fits =
      usedBytes - jobBytes + keptBytes + this.ledger.reservedBytes + bytes <= this.thresholds.ceiling
    if (fits) this.#endJobs(bytes)
    return fits
  }

  #endJobs(neededBytes = 0): void {
    const { use, thresholds, ledger } = this
    if (use.jobBytes === 0) return
    const totalBytes = use.usedBytes + neededBytes + ledger.reservedBytes
    for (const kind of jobsToEnd(use, thresholds, totalBytes, this.#isExceededBy(use.transfers)))
      ledger.endJob(kind)
  }

  #sweep(): void {
    this.measure()
    this.#scheduleSweep()
    if (this.pressure >= Pressure.high) this.#shrinkBacklogs()
    if (this.pressure >= Pressure.moderate) for (const listener of this.#listeners) listener()
  }

  #scheduleSweep(): void {
    const ms = Math.max(sweepMs, this.#validMs)
    this.#timer?.cancel()
    this.#timer = this.#options.clock.after(ms, () => this.#sweep())
  }
}
