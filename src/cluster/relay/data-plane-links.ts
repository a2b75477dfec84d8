// The links of the data planes that are connected to this control plane. The control plane adds the links,
// and the relay calls them.
import type { PushTarget } from '../delivery/change-pusher.ts'

export interface DataPlaneLink extends PushTarget {
  readonly name: string
}

type Watcher = (link: DataPlaneLink, isOpen: boolean) => void

export class DataPlaneLinks {
  /**
   * A name has several links while a previous one is not closed yet, or if a working directory was copied.
   */
  readonly #byName = new Map<string, readonly DataPlaneLink[]>()
  readonly #watchers: Watcher[] = []

  watch(onChanged: Watcher): void {
    this.#watchers.push(onChanged)
  }

  /** Returns a function that removes the link. */
  add(link: DataPlaneLink): () => void {
    this.#set(link, true)
    return () => this.#set(link, false)
  }

  named(name: string): readonly DataPlaneLink[] {
    return this.#byName.get(name) ?? []
  }

  all(): DataPlaneLink[] {
    return [...this.#byName.values()].flat()
  }

  #set(link: DataPlaneLink, isOpen: boolean): void {
    const others = this.named(link.name).filter((other) => other !== link)
    const links = isOpen ? [...others, link] : others
    if (links.length > 0) this.#byName.set(link.name, links)
    else this.#byName.delete(link.name)
    for (const watcher of this.#watchers) watcher(link, isOpen)
  }
}
