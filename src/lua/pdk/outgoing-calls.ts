// Lua's calls to other services in one run of `access`. A later run for the same request does not send them again.
import { Refusal } from '../../plugin-api/plugin.ts'
import { PerRequest } from '../../plugin-kit/per-request.ts'
import type { CallIdentity } from '../modules/module-context.ts'

interface Sent {
  /** By the content of the calls. */
  readonly results: Map<string, Promise<unknown>[]>
  /** The number of calls with each effect. */
  readonly effects: Map<string, number>
}

const sentFor = new PerRequest<Sent>()

export class OutgoingCalls {
  readonly #sent: Sent
  readonly #contents = new Map<string, number>()
  readonly #effects = new Map<string, number>()

  /** @param incoming  the client's request, which stays the same when `access` runs again */
  constructor(incoming: object) {
    this.#sent = sentFor.get(incoming) ?? { results: new Map(), effects: new Map() }
    sentFor.set(incoming, this.#sent)
  }

  /**
   * The n-th call with a content gets the result of the n-th such call in an earlier run.
   * @throws {Refusal} if the call may repeat the effect of an earlier run with another content, such as a new nonce.
   *   It may also ask another question, so the earlier result could let the wrong request pass.
   */
  once<T>({ content, effect }: CallIdentity, start: () => Promise<T>): Promise<T> {
    const results = this.#sent.results.get(content) ?? []
    const index = countUp(this.#contents, content)
    if (effect !== undefined) {
      const position = countUp(this.#effects, effect)
      if (!results[index]) this.#noteEffect(effect, position)
    }
    results[index] ??= start()
    this.#sent.results.set(content, results)
    return results[index] as Promise<T>
  }

  #noteEffect(effect: string, position: number): void {
    if (position < (this.#sent.effects.get(effect) ?? 0))
      throw new Refusal(503, 'The configuration changed while the request was resolved')
    countUp(this.#sent.effects, effect)
  }
}

/** @returns the count before */
function countUp(counts: Map<string, number>, key: string): number {
  const count = counts.get(key) ?? 0
  counts.set(key, count + 1)
  return count
}
