// The data planes that this node carries. The carrier adds their links, and the relay calls them.
import type { PushTarget } from '../delivery/change-pusher.ts'

export interface CarriedLink extends PushTarget {
  readonly name: string
}

export class CarriedLinks {
  /** A name has several links while a former one is not closed yet, or if a working directory was copied. */
  readonly #byName = new Map<string, readonly CarriedLink[]>()
  #onChanged: (() => void) | undefined

  watch(onChanged: () => void): void {
    this.#onChanged = onChanged
  }

  /** Returns a function that removes the link. */
  add(link: CarriedLink): () => void {
    this.#set(link.name, [...this.named(link.name), link])
    return () =>
      this.#set(
        link.name,
        this.named(link.name).filter((other) => other !== link),
      )
  }

  named(name: string): readonly CarriedLink[] {
    return this.#byName.get(name) ?? []
  }

  all(): CarriedLink[] {
    return [...this.#byName.values()].flat()
  }

  #set(name: string, links: readonly CarriedLink[]): void {
    if (links.length > 0) this.#byName.set(name, links)
    else this.#byName.delete(name)
    this.#onChanged?.()
  }
}
