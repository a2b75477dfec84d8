// One budget for all that traffic makes a node hold. Its use is measured rather than added up, so it includes
// TLS buffers, garbage, and whatever plugins keep. Each thread measures the whole process, and reacts in
// stages. See docs/reference/overload.md "Memory".
import type { Socket } from 'node:net'
import type { Clock, Timer } from '../clock.ts'

/** The use at which each stage begins. */
export interface MemoryStages {
  /** Optional data is dropped, and garbage is collected. */
  readonly tightBytes: number
  /** The size of the budget. New work is admitted only for destinations that have little. */
  readonly fullBytes: number
  /** The end of the reserve for that work. Stalled transfers are ended. */
  readonly shortBytes: number
  /** Sockets are no longer read at full speed. */
  readonly exhaustedBytes: number
}

/** Records that wait for a receiver, and that the node can do without. */
export interface Backlog {
  /** Returns the bytes that wait. */
  size(): number
  /** Drops the oldest records, and counts them. */
  shrinkTo(bytes: number): void
}

/** What the parts of a thread see of the budget. */
export interface Memory {
  readonly isTight: boolean
  readonly isFull: boolean
  readonly isShort: boolean
  readonly isExhausted: boolean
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
   */
  admits(taken: number, held: number): boolean
  /** True if the budget is full, and so many requests or connections can be the cause. */
  isFilledBy(taken: number): boolean
  /**
   * True if one synchronous step may allocate `bytes`. No stage can react before that step ends.
   * @param taken  the number of open requests
   */
  admitsSpike(taken: number, bytes: number): boolean
  /** Lets the budget suspend reads from a socket that carries traffic, until it closes. */
  track(socket: Socket): void
  /** Calls `listener` every `sweepMs` while memory is tight. Returns a function that removes it. */
  onTight(listener: () => void): () => void
  /** Shrinks `backlog` towards its share while memory is tight. Returns a function that removes it. */
  addBacklog(backlog: Backlog): () => void
}

export const chunkBytesMax = 64 * 1024
/** One TLS record. Smaller chunks cost far more CPU time, and so keep their transfers open for longer. */
const chunkBytesMin = 16 * 1024

export const unlimitedMemory: Memory = {
  isTight: false,
  isFull: false,
  isShort: false,
  isExhausted: false,
  chunkBytes: chunkBytesMax,
  newConnectionsMax: Number.POSITIVE_INFINITY,
  check() {},
  admits: () => true,
  isFilledBy: () => false,
  admitsSpike: () => true,
  track() {},
  onTight: () => () => {},
  addBacklog: () => () => {},
}

export interface MemoryUse {
  readonly usedBytes: number
  /** The part of `usedBytes` in the kernel's socket buffers. */
  readonly socketBytes: number
  /** The node's open requests or client connections, whichever is more. */
  readonly transfers: number
}

export interface MemoryBudgetOptions {
  readonly stages: MemoryStages
  readonly clock: Clock
  readonly measure: () => MemoryUse
  /** Called for each measurement. Returns true if it has freed memory, which outdates the result. */
  readonly relieve?: () => boolean
  /** Called when backlogs have dropped records. */
  readonly onDropped?: () => void
  readonly onMeasured?: () => void
  readonly onTracked?: ((socket: Socket) => void) | undefined
}

export const sweepMs = 250

/** A node with much room is measured at least this often. */
const sweepMsMax = 10_000

/** Traffic fills memory no faster than this, so the room that is left tells when to measure again. */
const growthBytesPerMs = 2 * 2 ** 20

/** A transfer holds a chunk for its receiver, one for the disk and one from the disk. The rest is garbage. */
const chunksPerTransfer = 4

/** A connection with the first reads of a body, in the kernel and in node:tls. */
const bytesPerNewConnection = 384 * 1024

/** The backlogs of a thread share this part of the budget, which they keep however full it is. */
const backlogPart = 1 / 48

/** A burst may use the reserve for this long before anything is rejected. */
export const graceMs = 1000

/** Fewer requests or connections are not what fills a node, so rejecting them would not help. */
const takenMin = 64
/** Even an exhausted node serves a destination with fewer open requests. */
const heldMin = 4

export class MemoryBudget implements Memory {
  usedBytes = 0
  socketBytes = 0
  isTight = false
  isFull = false
  isShort = false
  isExhausted = false
  readonly stages: MemoryStages
  readonly sockets = new Set<Socket>()
  readonly #options: MemoryBudgetOptions
  readonly #listeners = new Set<() => void>()
  readonly #backlogs = new Set<Backlog>()
  readonly #untrack: (this: Socket) => void
  #transfers = 0
  /** The use when the node last had hardly any traffic. */
  #restingBytes = 0
  #validUntil = 0
  #hadRoomAt = Number.NEGATIVE_INFINITY
  #timer: Timer | undefined

  constructor(options: MemoryBudgetOptions) {
    const { sockets } = this
    this.#options = options
    this.stages = options.stages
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
    const roomBytes = Math.max(0, this.stages.exhaustedBytes - this.usedBytes)
    const share = roomBytes / chunksPerTransfer / Math.max(this.#transfers, this.sockets.size / 2, 1)
    return share >= chunkBytesMax ? chunkBytesMax : Math.max(chunkBytesMin, 2 ** Math.floor(Math.log2(share)))
  }

  get newConnectionsMax(): number {
    return (this.#filledBytes - this.usedBytes) / bytesPerNewConnection
  }

  readonly check = (): void => {
    if (this.#options.clock.monotonic() >= this.#validUntil) this.measure()
  }

  /** Returns the bytes in use. */
  measure(): number {
    const { clock, relieve, onMeasured } = this.#options
    const wasTight = this.isTight
    this.#read()
    if (relieve?.()) {
      this.#read()
      if (this.isTight) this.#shrinkBacklogs()
    }
    this.#validUntil = clock.monotonic() + this.#validMs
    onMeasured?.()
    if (this.isTight && !wasTight) this.#scheduleSweep()
    return this.usedBytes
  }

  /** As in base/admission.ts, the number that counts as few falls with the square of the free reserve. */
  admits(taken: number, held: number): boolean {
    if (!this.isFilledBy(taken)) return true
    const { fullBytes, shortBytes } = this.stages
    const freePart = Math.max(0, shortBytes - this.usedBytes) / (shortBytes - fullBytes)
    return held < Math.max(heldMin, (taken / 8) * freePart ** 2)
  }

  isFilledBy(taken: number): boolean {
    return this.usedBytes > this.#filledBytes && taken >= takenMin && !this.#isInGrace
  }

  /** A spike is garbage at once, so it may briefly exceed the last stage by one reserve. */
  admitsSpike(taken: number, bytes: number): boolean {
    const { shortBytes, exhaustedBytes } = this.stages
    const reserveBytes = exhaustedBytes - shortBytes
    const isTrafficToBlame = taken >= takenMin && this.usedBytes > this.#restingBytes + 2 * reserveBytes
    if (!this.isTight || !isTrafficToBlame) return true
    return !this.isShort && this.usedBytes + bytes <= exhaustedBytes + reserveBytes
  }

  track(socket: Socket): void {
    this.sockets.add(socket.on('close', this.#untrack))
    this.check()
    this.#options.onTracked?.(socket)
  }

  onTight(listener: () => void): () => void {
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
    const shareBytes = (this.stages.fullBytes * backlogPart) / waiting.length
    for (const backlog of waiting.filter((backlog) => backlog.size() > shareBytes)) {
      backlog.shrinkTo(this.isFull ? shareBytes : Math.max(shareBytes, backlog.size() / 2))
      this.#options.onDropped?.()
    }
  }

  /** The use from which traffic is the cause. Beside a large configuration, it may also use the reserves. */
  get #filledBytes(): number {
    const { fullBytes, exhaustedBytes } = this.stages
    return Math.min(exhaustedBytes, Math.max(fullBytes, this.#restingBytes + exhaustedBytes - fullBytes))
  }

  get #isInGrace(): boolean {
    return !this.isShort && this.#options.clock.monotonic() - this.#hadRoomAt < graceMs
  }

  get #validMs(): number {
    return Math.max(1, (this.stages.tightBytes - this.usedBytes) / growthBytesPerMs)
  }

  #read(): void {
    const { tightBytes, fullBytes, shortBytes, exhaustedBytes } = this.stages
    const { usedBytes, socketBytes, transfers } = this.#options.measure()
    this.usedBytes = usedBytes
    this.socketBytes = socketBytes
    this.#transfers = transfers
    if (transfers < takenMin || usedBytes < this.#restingBytes) this.#restingBytes = usedBytes
    this.isTight = this.usedBytes > tightBytes
    this.isFull = this.usedBytes > fullBytes
    if (!this.isFull) this.#hadRoomAt = this.#options.clock.monotonic()
    this.isShort = this.usedBytes > shortBytes
    this.isExhausted = this.usedBytes > exhaustedBytes
  }

  #sweep(): void {
    this.measure()
    this.#scheduleSweep()
    if (this.isFull) this.#shrinkBacklogs()
    if (this.isTight) for (const listener of this.#listeners) listener()
  }

  #scheduleSweep(): void {
    const ms = Math.max(sweepMs, Math.min(sweepMsMax, this.#validMs))
    this.#timer?.cancel()
    this.#timer = this.#options.clock.after(ms, () => this.#sweep())
  }
}
