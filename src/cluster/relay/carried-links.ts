// The data planes that this node carries. The carrier adds their links, and the relay calls them.
import type { PushTarget } from '../delivery/change-pusher.ts'

export interface CarriedLink extends PushTarget {
  readonly name: string
}

type Watcher = (link: CarriedLink, isOpen: boolean) => void

export class CarriedLinks {
  /** A name has several links while a former one is not closed yet, or if a working directory was copied. */
  readonly #byName = new Map<string, readonly CarriedLink[]>()
  readonly #watchers: Watcher[] = []

  watch(onChanged: Watcher): void {
    this.#watchers.push(onChanged)
  }

  /** Returns a function that removes the link. */
  add(link: CarriedLink): () => void {
    this.#set(link, true)
    return () => this.#set(link, false)
  }

  named(name: string): readonly CarriedLink[] {
    return this.#byName.get(name) ?? []
  }

  all(): CarriedLink[] {
    return [...this.#byName.values()].flat()
  }

  #set(link: CarriedLink, isOpen: boolean): void {
    const others = this.named(link.name).filter((other) => other !== link)
    const links = isOpen ? [...others, link] : others
    if (links.length > 0) this.#byName.set(link.name, links)
    else this.#byName.delete(link.name)
    for (const watcher of this.#watchers) watcher(link, isOpen)
  }
}
