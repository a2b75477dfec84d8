// Lets all configurations with the same document share one prepared form of it, for as long as one of them
// is in use.
import type { Json } from '../../../base/json.ts'
import { jsonDigest } from '../../../base/json-digest.ts'
import { UnsupportedSchema } from './schema/errors.ts'

interface Slot<T> {
  result?: Promise<T> | undefined
}

export class SharedResults<T> {
  readonly #byOwner = new WeakMap<object, Slot<T>>()
  readonly #byDigest = new Map<string, WeakRef<Slot<T>>>()
  readonly #cleanup = new FinalizationRegistry<string>((digest) => {
    if (!this.#byDigest.get(digest)?.deref()) this.#byDigest.delete(digest)
  })

  /**
   * Only an `UnsupportedSchema` is remembered. After any other failure, the next call prepares again.
   * @param owner  the part of a configuration that keeps the result alive
   * @param inputs  returns everything that the result depends on. It is called once for each owner.
   */
  get(owner: object, inputs: () => Json, prepare: () => Promise<T>): Promise<T> {
    const slot = this.#byOwner.get(owner) ?? this.#addOwner(owner, inputs())
    slot.result ??= prepare().catch((error) => {
      if (!(error instanceof UnsupportedSchema)) slot.result = undefined
      throw error
    })
    return slot.result
  }

  #addOwner(owner: object, inputs: Json): Slot<T> {
    const digest = jsonDigest(inputs)
    const known = this.#byDigest.get(digest)?.deref()
    const slot = known ?? {}
    if (!known) {
      this.#byDigest.set(digest, new WeakRef(slot))
      this.#cleanup.register(slot, digest)
    }
    this.#byOwner.set(owner, slot)
    return slot
  }
}
