// The calls of one Lua plugin to other services in one run of `access`. A later run for the same request does
// not send them again.
import { type AccessTools, Refusal } from '../../api/plugin.ts'
import type { CallIdentity } from '../modules/module-context.ts'

export class OutgoingCalls {
  readonly #once: AccessTools['once']
  readonly #contents = new Map<string, number>()
  readonly #effects = new Map<string, number>()

  constructor(once: AccessTools['once']) {
    this.#once = once
  }

  /**
   * The n-th call with the same content gets the result of the n-th such call in an earlier run.
   * @throws {Refusal} if the call may repeat the side effect of an earlier run with different content, such
   *   as a new nonce. It may also be a different query, so reusing the earlier result could let the wrong
   *   request pass.
   */
  once<T>({ content, effect }: CallIdentity, start: () => Promise<T>): Promise<T> {
    const effectKey = effect === undefined ? undefined : `effect ${numbered(this.#effects, effect)}`
    return this.#once(`call ${numbered(this.#contents, content)}`, () => {
      const firstRun = effectKey === undefined ? this : this.#once(effectKey, () => this)
      if (firstRun !== this)
        throw new Refusal(503, 'The configuration changed while the request was resolved')
      return start()
    })
  }
}

/** Returns `text`, prefixed with the number of its earlier uses. */
function numbered(counts: Map<string, number>, text: string): string {
  const count = counts.get(text) ?? 0
  counts.set(text, count + 1)
  return `${count} ${text}`
}
