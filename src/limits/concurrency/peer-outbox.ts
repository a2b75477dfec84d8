// Sends the permit messages (message.ts) for one node in order: in batches, one call at a time.
import type { Clock } from '../../base/clock.ts'
import { yieldToEventLoop } from '../../base/event-loop.ts'
import type { PermitMessage } from './message.ts'

export interface PeerOutboxDeps {
  readonly call: (messages: PermitMessage[]) => Promise<unknown>
  /** Called when messages were lost. The outbox is then empty, and accepts new ones. */
  readonly onFailure: () => void
  readonly clock: Clock
}

/** A message has up to 200 bytes, so a batch stays far below the limit of a frame. */
const batchMessagesMax = 1000
/** Keeps a node that rejects every call from being called in a tight loop. */
const retryMs = 250
/** A lower value finds a silent connection sooner, and costs more empty calls. */
const probeIntervalMs = 1000

export class PeerOutbox {
  readonly #deps: PeerOutboxDeps
  /** In the order of sending. */
  readonly #messages = new Set<PermitMessage>()
  /** By claim id, the messages about each claim (permit request) that has not been sent yet. */
  readonly #unsentClaims = new Map<number, PermitMessage[]>()
  #calledAtMs = Number.NEGATIVE_INFINITY
  #isSending = false
  #isFailing = false
  #isClosed = false

  constructor(deps: PeerOutboxDeps) {
    this.#deps = deps
  }

  /** True if the last call has failed. */
  get isFailing(): boolean {
    return this.#isFailing
  }

  send(message: PermitMessage): void {
    if (message.kind === 'release' && this.#withdraw(message.id)) return
    if (message.kind === 'claim') this.#unsentClaims.set(message.claim.id, [message])
    if (message.kind === 'expire') this.#unsentClaims.get(message.id)?.push(message)
    this.#messages.add(message)
    if (!this.#isSending) void this.#sendAll()
  }

  /** Makes an empty call unless there was a recent one, so that a silent connection fails. */
  probe(): void {
    const isDue = this.#deps.clock.monotonic() - this.#calledAtMs >= probeIntervalMs
    if (isDue && !this.#isSending) void this.#sendAll()
  }

  close(): void {
    this.#isClosed = true
  }

  /**
   * Drops a claim that has not been sent yet, and returns true if there was one. So clients that come and go
   * faster than the calls complete leave no backlog.
   */
  #withdraw(id: number): boolean {
    for (const message of this.#unsentClaims.get(id) ?? []) this.#messages.delete(message)
    return this.#unsentClaims.delete(id)
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true
    await yieldToEventLoop()
    while (!this.#isClosed) {
      await this.#call(this.#takeBatch())
      if (this.#messages.size === 0) break
    }
    this.#isSending = false
  }

  #takeBatch(): PermitMessage[] {
    const batch = this.#messages.values().take(batchMessagesMax).toArray()
    for (const message of batch) {
      this.#messages.delete(message)
      if (message.kind === 'claim') this.#unsentClaims.delete(message.claim.id)
    }
    return batch
  }

  async #call(batch: PermitMessage[]): Promise<void> {
    this.#calledAtMs = this.#deps.clock.monotonic()
    try {
      await this.#deps.call(batch)
      this.#isFailing = false
    } catch {
      this.#isFailing = true
      this.#messages.clear()
      this.#unsentClaims.clear()
      if (!this.#isClosed) this.#deps.onFailure()
      await this.#pause()
    }
  }

  /** Unlike `sleep`, it does not keep a stopped node alive. */
  #pause(): Promise<void> {
    return new Promise((resolve) => this.#deps.clock.after(retryMs, resolve))
  }
}
