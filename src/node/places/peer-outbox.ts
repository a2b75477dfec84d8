// Sends the messages for one node in order: in batches, one call at a time.
import type { Clock } from '../../base/clock.ts'
import { nextTurn } from '../../base/event-loop.ts'
import type { PlaceMessage } from './message.ts'

export interface PeerOutboxDeps {
  readonly call: (messages: PlaceMessage[]) => Promise<unknown>
  /** Messages were lost. The outbox is empty, and takes new ones. */
  readonly onFailure: () => void
  readonly clock: Clock
}

/** A message has up to 200 bytes, so a batch stays far below the limit of a frame. */
const batchMessagesMax = 1000
/** Keeps a node that refuses every call from being asked without pause. */
const retryMs = 250

export class PeerOutbox {
  readonly #deps: PeerOutboxDeps
  #messages: PlaceMessage[] = []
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

  send(message: PlaceMessage): void {
    this.#messages.push(message)
    if (!this.#isSending) void this.#sendAll()
  }

  close(): void {
    this.#isClosed = true
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true
    await nextTurn()
    while (this.#messages.length > 0 && !this.#isClosed) {
      try {
        await this.#deps.call(this.#messages.splice(0, batchMessagesMax))
        this.#isFailing = false
      } catch {
        this.#isFailing = true
        this.#messages = []
        if (!this.#isClosed) this.#deps.onFailure()
        await this.#pause()
      }
    }
    this.#isSending = false
  }

  /** Unlike `sleep`, it does not keep a stopped node alive. */
  #pause(): Promise<void> {
    return new Promise((resolve) => this.#deps.clock.after(retryMs, resolve))
  }
}
