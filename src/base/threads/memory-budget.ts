// One budget for all the memory that traffic makes a node hold. Usage is measured rather than added up, so it
// includes TLS buffers, garbage, and plugin data. Each thread measures the whole container, and reacts to the
// resulting pressure. See docs/reference/overload.md "Memory".
//
// A transfer is an open request or client connection. A job is a child process that plans, applies or exports
// a large configuration (see job-limits.ts).
import type { Socket } from 'node:net'
import type { Clock, Timer } from '../clock.ts'
import type { MemoryReading } from '../os/container-memory.ts'
import { type JobUse, jobsToKill, keptForWriter, takenByWriter, writerReserveBytes } from './job-limits.ts'
import { MemoryLedger } from './memory-ledger.ts'
import { Pressure, type PressureThresholds, pressureAt } from './memory-pressure.ts'

export interface Reservation {
  /** Call it once. */
  release(): void
}

/** A queue of records that are waiting to be sent, and that may be dropped. */
export interface Backlog {
  /** Returns the number of queued bytes. */
  size(): number
  /** Drops the oldest records, and counts them. */
  shrinkTo(bytes: number): void
}

/** The budget's interface for the components of a thread. */
export interface Memory {
  readonly pressure: Pressure
  /** A reservation above this size can never succeed. Infinity without a memory limit. */
  readonly reservableBytes: number
  /** The memory that is left below the critical level, as of the last measurement. */
  readonly spareBytes: number
  /** The largest piece of a body that a transfer should take at once. */
  readonly chunkBytes: number
  /** See connection-pacer.ts. */
  readonly newConnectionsMax: number
  /**
   * Measures again if the last measurement may be stale. Call it wherever input takes memory, since no
   * timer fires while the event loop reads a thousand sockets in a row.
   */
  readonly check: () => void
  /**
   * True if a destination may open another request or connection.
   * @param totalOpen  the number that all destinations have open
   * @param destinationOpen   this destination's part of `totalOpen`
   * @param isLongLived  true for a WebSocket. It keeps its memory, so it is rejected a little earlier.
   */
  admits(totalOpen: number, destinationOpen: number, isLongLived?: boolean): boolean
  /** True if the budget is full, and `totalOpen` open requests or connections are enough to be the cause. */
  isFilledBy(totalOpen: number): boolean
  /**
   * True if one synchronous step may allocate `bytes`. Nothing can react before that step ends.
   * @param totalOpen  the number of open requests
   */
  admitsSpike(totalOpen: number, bytes: number): boolean
  /**
   * Reserves memory for one synchronous step, such as parsing a body. All threads count the bytes as used
   * until they are released. Returns undefined if they do not fit, even after a garbage collection.
   * @param isLasting  true if the result stays in memory, as a compiled schema does. On a busy node, it must
   *   leave room for the next configuration change.
   */
  reserve(bytes: number, isLasting?: boolean): Reservation | undefined
  /** Measures, and frees this thread's garbage and spare pages as far as `bytes` need it. */
  freeUp(bytes: number): void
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
  spareBytes: Number.POSITIVE_INFINITY,
  chunkBytes: chunkBytesMax,
  newConnectionsMax: Number.POSITIVE_INFINITY,
  check() {},
  admits: () => true,
  isFilledBy: () => false,
  admitsSpike: () => true,
  reserve: () => emptyReservation,
  freeUp() {},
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
  /** Returns about how many of the node's requests are waiting for an upstream response. */
  readonly awaitedResponses?: (() => number) | undefined
  readonly ledger?: MemoryLedger
  /** Collects this thread's garbage now. */
  readonly collect?: () => void
  /** Returns the spare pages of this thread's heap. */
  readonly shrink?: () => void
  /** Called for each measurement. Returns true if it has freed memory, which makes the measurement stale. */
  readonly relieve?: () => boolean
  /** Called when backlogs have dropped records. */
  readonly onDropped?: () => void
  readonly onMeasured?: () => void
  readonly onTracked?: ((socket: Socket) => void) | undefined
}

export const sweepMs = 250

/** A node with plenty of free memory is measured at least this often, since its limit can be lowered. */
const sweepMsMax = 2000

/** Traffic fills memory no faster than this, so the free memory determines when to measure again. */
const growthBytesPerMs = 2 * 2 ** 20

/** A transfer holds a chunk for its receiver, one for the disk and one from the disk. The rest is garbage. */
const chunksPerTransfer = 4

/** A response can fill the default receive buffer of its connection before the node reads any of it. */
export const bytesPerResponse = 256 * 1024

/** A connection with the first reads of a body, in the kernel and in node:tls. */
const bytesPerNewConnection = 448 * 1024

/** The fraction of the budget that a thread's backlogs share. They keep it however full the budget is. */
const backlogFraction = 1 / 48

/** A burst may use the reserve for this long before anything is rejected. */
export const graceMs = 1000

/** Fewer requests or connections cannot fill a node, so rejecting them would not help. */
const totalOpenMin = 64
/** Even under critical pressure, a node serves a destination with fewer open requests. */
const destinationOpenMin = 4

/** An idle node with one worker uses this much. */
const nodeBytesMin = 80 * 2 ** 20

/** The kernel keeps filling the socket buffers of open transfers while a thread is busy with one step. */
const inflowBytesPerTransfer = 256 * 1024
const inflowBytesMax = 12 * 2 ** 20

/** Shrinking a heap returns no more than this, so a larger shortage does not justify the pause. */
const shrunkBytesMax = 40 * 2 ** 20

export class MemoryBudget implements Memory {
  pressure: Pressure = Pressure.none
  /** The last measurement. */
  use: MemoryUse
  thresholds: PressureThresholds
  /**
   * The use that traffic has to share the budget with. It includes reservations, but not jobs, because a job
   * is killed before it causes a request to be rejected.
   */
  usedBytes = 0
  readonly sockets = new Set<Socket>()
  readonly ledger: MemoryLedger
  readonly #options: MemoryBudgetOptions
  readonly #listeners = new Set<() => void>()
  readonly #backlogs = new Set<Backlog>()
  readonly #untrack: (this: Socket) => void
  /** The use when the node last had hardly any traffic. */
  #idleBytes = 0
  /** The memory that the awaited responses may take at any moment, as of the last measurement. */
  #awaitedBytes = 0
  #validUntil = 0
  #hadCapacityAt = Number.NEGATIVE_INFINITY
  /** The free memory after the last garbage collection that did not free enough. */
  #freeAfterCollection = { bytes: 0, at: Number.NEGATIVE_INFINITY }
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

  /** Starts measuring periodically. The timer does not keep the process alive. */
  start(): void {
    this.#sweep()
  }

  /**
   * The chunk size at which the buffers of all transfers fit into free memory. `awaitedResponses` lowers it
   * before a burst arrives, since node:tls keeps the buffers of a connection's largest write.
   */
  get chunkBytes(): number {
    const freeBytes = Math.max(0, this.spareBytes - this.#awaitedBytes)
    const share = freeBytes / chunksPerTransfer / Math.max(this.use.transfers, this.sockets.size / 2, 1)
    return share >= chunkBytesMax ? chunkBytesMax : Math.max(chunkBytesMin, 2 ** Math.floor(Math.log2(share)))
  }

  get spareBytes(): number {
    return this.thresholds.critical - this.usedBytes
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

  /**
   * As in base/admission.ts, a destination's allowance falls with the square of the free fraction of the
   * reserve.
   */
  admits(totalOpen: number, destinationOpen: number, isLongLived = false): boolean {
    // The use already includes the reserve of a writer that is running.
    const keepsReserve = isLongLived && this.use.writerBytes === undefined
    const usedBytes = this.usedBytes + (keepsReserve ? keptForWriter(this.thresholds) : 0)
    if (!this.#isExceededBy(totalOpen, usedBytes) || (this.#isInGrace && !isLongLived)) return true
    const { high, severe } = this.thresholds
    const freeFraction = Math.max(0, severe - usedBytes) / (severe - high)
    return destinationOpen < Math.max(destinationOpenMin, (totalOpen / 8) * freeFraction ** 2)
  }

  isFilledBy(totalOpen: number): boolean {
    return this.#isExceededBy(totalOpen) && !this.#isInGrace
  }

  /** A spike becomes garbage immediately, so it may briefly exceed the critical level. */
  admitsSpike(totalOpen: number, bytes: number): boolean {
    if (this.pressure === Pressure.none) return true
    const { severe, critical, extreme } = this.thresholds
    const reserveBytes = critical - severe
    const isTrafficToBlame = totalOpen >= totalOpenMin && this.usedBytes > this.#idleBytes + 2 * reserveBytes
    const fitsBesideTraffic = this.pressure < Pressure.severe && this.usedBytes + bytes <= extreme
    if (isTrafficToBlame) return fitsBesideTraffic && this.#ensureCapacity(bytes)
    if (!this.#ensureCapacity(bytes)) this.freeUp(bytes)
    return this.#ensureCapacity(bytes)
  }

  reserve(bytes: number, isLasting = false): Reservation | undefined {
    if (!this.#isLimited) return emptyReservation
    if (bytes > this.reservableBytes) return undefined
    const { ledger } = this
    const inflowBytes = Math.min(inflowBytesMax, this.use.transfers * inflowBytesPerTransfer)
    const { severe, ceiling } = this.thresholds
    const keepsRoom = isLasting && this.use.transfers >= totalOpenMin
    this.freeUp(bytes + (keepsRoom ? ceiling - severe : inflowBytes))
    if (keepsRoom && this.usedBytes + bytes > severe) return undefined
    // Adding before checking keeps two threads from reserving the same memory.
    ledger.addReserved(bytes)
    const release = () => {
      ledger.addReserved(-bytes)
      this.#validUntil = 0
    }
    if (this.#ensureCapacity(inflowBytes)) return { release }
    release()
    return undefined
  }

  /** True if a step that allocates `bytes` would overfill the budget. */
  isShortOf(bytes: number): boolean {
    return this.#isLimited && this.measure().usedBytes + bytes > this.thresholds.high
  }

  /**
   * Collects this thread's garbage if memory is short of `bytes`. Unlike `freeUp`, it does so however recent
   * the last collection is, so it suits only rare steps that cannot be rejected.
   */
  collectFor(bytes: number): void {
    if (!this.isShortOf(bytes)) return
    this.#options.collect?.()
    this.measure()
  }

  /** True if a step that cannot be rejected would stay below the limit. Jobs would be ended for it. */
  hasRoomFor(bytes: number): boolean {
    this.collectFor(bytes)
    return !this.#isLimited || this.use.usedBytes - this.use.jobBytes + bytes <= this.thresholds.ceiling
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
    const shareBytes = (this.thresholds.high * backlogFraction) / waiting.length
    for (const backlog of waiting.filter((backlog) => backlog.size() > shareBytes)) {
      backlog.shrinkTo(this.pressure >= Pressure.high ? shareBytes : Math.max(shareBytes, backlog.size() / 2))
      this.#options.onDropped?.()
    }
  }

  #isExceededBy(totalOpen: number, usedBytes = this.usedBytes): boolean {
    return usedBytes > this.#filledBytes && totalOpen >= totalOpenMin
  }

  /**
   * The usage above which traffic counts as the cause. With a large configuration in memory, traffic may also
   * use the reserves.
   */
  get #filledBytes(): number {
    const { high, critical } = this.thresholds
    return Math.min(critical, Math.max(high, this.#idleBytes + critical - high))
  }

  get #isLimited(): boolean {
    return this.use.limitBytes < Number.POSITIVE_INFINITY
  }

  get #isInGrace(): boolean {
    return this.pressure < Pressure.severe && this.#options.clock.monotonic() - this.#hadCapacityAt < graceMs
  }

  get #validMs(): number {
    const freeBytes = this.thresholds.moderate - Math.max(this.usedBytes, this.use.usedBytes)
    return Math.max(1, Math.min(sweepMsMax, freeBytes / growthBytesPerMs))
  }

  #read(): void {
    const { measure, thresholdsOf, awaitedResponses, clock } = this.#options
    const use = measure()
    const thresholds = thresholdsOf(
      use.limitBytes,
      use.usedBytes - use.ownBytes - use.jobBytes - use.socketBytes,
    )
    const settledBytes = use.usedBytes - use.jobBytes
    this.use = use
    this.thresholds = thresholds
    this.#awaitedBytes = (awaitedResponses?.() ?? 0) * bytesPerResponse
    this.usedBytes = settledBytes + takenByWriter(use, thresholds) + this.ledger.reservedBytes
    if (use.transfers < totalOpenMin || settledBytes < this.#idleBytes) this.#idleBytes = settledBytes
    this.pressure = pressureAt(this.usedBytes, thresholds)
    // A job's memory counts only towards moderate pressure, which makes the node drop optional data.
    if (this.pressure === Pressure.none && use.usedBytes > thresholds.moderate)
      this.pressure = Pressure.moderate
    if (this.pressure < Pressure.high) this.#hadCapacityAt = clock.monotonic()
    this.#killJobsIfNeeded()
  }

  freeUp(bytes: number): void {
    const { collect, shrink, clock } = this.#options
    const measureShortfall = () =>
      this.measure().usedBytes + this.ledger.reservedBytes + bytes - this.thresholds.ceiling
    if (measureShortfall() <= 0) return
    // Waiting bodies request memory repeatedly, and clients retry. They must not cause a collection pause
    // each time.
    if (bytes > this.#freeAfterCollection.bytes && clock.monotonic() < this.#freeAfterCollection.at + graceMs)
      return
    collect?.()
    let shortfallBytes = measureShortfall()
    if (shortfallBytes > 0 && shortfallBytes < shrunkBytesMax) {
      shrink?.()
      shortfallBytes = measureShortfall()
    }
    if (shortfallBytes > 0)
      this.#freeAfterCollection = { bytes: bytes - shortfallBytes, at: clock.monotonic() }
  }

  /** Returns true if `bytes` fit beside the reservations, and then kills any jobs whose memory is needed. */
  #ensureCapacity(bytes: number): boolean {
    const { usedBytes, jobBytes, writerBytes } = this.use
    const keptBytes = writerBytes === undefined ? 0 : writerReserveBytes
    const fits =
      usedBytes - jobBytes + keptBytes + this.ledger.reservedBytes + bytes <= this.thresholds.ceiling
    if (fits) this.#killJobsIfNeeded(bytes)
    return fits
  }

  #killJobsIfNeeded(neededBytes = 0): void {
    const { use, thresholds, ledger } = this
    if (use.jobBytes === 0) return
    const totalBytes = use.usedBytes + neededBytes + ledger.reservedBytes
    for (const kind of jobsToKill(use, thresholds, totalBytes, this.#isExceededBy(use.transfers)))
      ledger.killJob(kind)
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
