// The slot that a client's connection takes in a worker, and the queues of the connections that could be
// evicted. connection-limit.ts decides when to evict them.
import type { Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'

/** The client connection that holds a slot. */
export interface Occupant {
  readonly peer: string | undefined
  /** Closes the connection. */
  close(): void
  /** The activity of a client on a connection that counts as idle. Default: no activity. */
  readonly activity?: 'sends-head' | 'reads-response' | undefined
  /** True if the client has sent bytes that the worker has yet to read. */
  readonly hasUnreadInput?: boolean
}

/** All slots of a worker. A connection with a request is in no queue. */
export interface Slots {
  readonly clock: Clock
  /** The number of slots in use. */
  taken: number
  /** Connections that have not completed their PROXY header, their TLS handshake or the head of a request. */
  readonly opening: SlotQueue
  /** Connections between two requests. */
  readonly idle: SlotQueue
  /** Connections whose client has its response, and may still be sending. */
  readonly lingering: SlotQueue
}

export class ConnectionSlot {
  readonly occupant: Occupant
  /** When the slot joined its queue, on the monotonic clock. */
  since = 0
  /** The neighbours in that queue. */
  older: ConnectionSlot | undefined = undefined
  newer: ConnectionSlot | undefined = undefined
  readonly #slots: Slots
  #queue: SlotQueue | undefined
  #isReleased = false

  constructor(slots: Slots, occupant: Occupant) {
    this.occupant = occupant
    this.#slots = slots
    slots.taken++
    this.markOpening()
  }

  /** Under critical memory pressure, a request can wait unread for seconds. Its connection is not idle. */
  get hasUnreadRequest(): boolean {
    return this.occupant.activity === undefined && this.occupant.hasUnreadInput === true
  }

  /** Moves the slot to the end of its queue. */
  requeue(): void {
    this.#moveTo(this.#queue)
  }

  markOpening(): void {
    this.#moveTo(this.#slots.opening)
  }

  markBusy(): void {
    this.#moveTo(undefined)
  }

  markIdle(): void {
    this.#moveTo(this.#slots.idle)
  }

  markLingering(): void {
    this.#moveTo(this.#slots.lingering)
  }

  evict(): void {
    this.release()
    this.occupant.close()
  }

  /** Later calls of any method leave the slot free. */
  release(): void {
    if (this.#isReleased) return
    this.#moveTo(undefined)
    this.#isReleased = true
    this.#slots.taken--
  }

  #moveTo(queue: SlotQueue | undefined): void {
    if (this.#isReleased) return
    this.#queue?.remove(this)
    this.#queue = queue
    if (!queue) return
    this.since = this.#slots.clock.monotonic()
    queue.append(this)
  }
}

/** The search for a silent connection ends after this many slots, since each costs a system call. */
const searchedSlotsMax = 32

/** A linked list, since each request moves its slot twice and a Set would allocate for that. */
export class SlotQueue {
  size = 0
  oldest: ConnectionSlot | undefined = undefined
  #newest: ConnectionSlot | undefined = undefined

  /** Infinity if the queue is empty. */
  get oldestSince(): number {
    return this.oldest?.since ?? Number.POSITIVE_INFINITY
  }

  /** The oldest slot without an unread request. The newest slot does not count, since it has just joined. */
  get oldestSilent(): ConnectionSlot | undefined {
    let slot = this.oldest
    for (let searched = 0; slot?.newer && searched < searchedSlotsMax; searched++, slot = slot.newer)
      if (!slot.hasUnreadRequest) return slot
    return undefined
  }

  append(slot: ConnectionSlot): void {
    slot.older = this.#newest
    if (this.#newest) this.#newest.newer = slot
    else this.oldest = slot
    this.#newest = slot
    this.size++
  }

  remove(slot: ConnectionSlot): void {
    const { older, newer } = slot
    if (older) older.newer = newer
    else this.oldest = newer
    if (newer) newer.older = older
    else this.#newest = older
    slot.older = undefined
    slot.newer = undefined
    this.size--
  }
}

/** A connection that has no state other than its socket. */
export class SocketOccupant implements Occupant {
  readonly socket: Socket

  constructor(socket: Socket) {
    this.socket = socket
  }

  get peer(): string | undefined {
    return this.socket.remoteAddress
  }

  close(): void {
    this.socket.destroy()
  }
}
