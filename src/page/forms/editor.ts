// The drafts of one form: a row, and the plugins that are edited with it.
import { signal } from '@preact/signals'
import { type Delivery, deliveryOf } from '../parts/delivery.tsx'
import type { Difference } from '../words/differences.ts'
import type { Draft } from './draft.ts'

export interface Saved {
  /** Of the last write: a node that has it has the ones before, too. */
  readonly delivery: Delivery
  readonly differences: readonly Difference[]
}

/** By URL. They outlast a visit to another view, so that no typing is lost. */
const unsaved = new Map<string, Editor>()

export class Editor {
  readonly main: Draft
  /** By the name of the plugin. */
  readonly plugins = signal<ReadonlyMap<string, Draft>>(new Map())
  /** Each row is a write of its own. These were saved before another one was refused. */
  readonly savedSoFar = signal<readonly Difference[]>([])

  constructor(main: Draft) {
    this.main = main
  }

  static resume(url: string): Editor | undefined {
    const editor = unsaved.get(url)
    unsaved.delete(url)
    return editor
  }

  suspend(url: string): void {
    if (this.isChanged) unsaved.set(url, this)
  }

  get drafts(): readonly Draft[] {
    return [this.main, ...this.plugins.value.values()]
  }

  /** The drafts that a save writes. */
  get pending(): readonly Draft[] {
    return this.drafts.filter((draft) => draft.isChanged || !draft.stored.value)
  }

  /** A new plugin is a change, even with its defaults. */
  get isChanged(): boolean {
    return this.pending.some((draft) => draft !== this.main || draft.isChanged)
  }

  setPlugin(name: string, draft: Draft | undefined): void {
    const others = [...this.plugins.value].filter(([other]) => other !== name)
    this.plugins.value = new Map(draft ? [...others, [name, draft]] : others)
  }

  discard(): void {
    for (const [name, draft] of this.plugins.value) if (!draft.stored.value) this.setPlugin(name, undefined)
    for (const draft of this.drafts) draft.discard()
    this.savedSoFar.value = []
  }

  /** Checks all drafts before it writes one. Resolves to undefined if one has errors or a conflict. @throws {RequestFailed} */
  async save(): Promise<Saved | undefined> {
    // Plugins first: a route that takes more requests has its new authentication by then.
    const drafts = this.pending.toReversed()
    if ((await Promise.all(drafts.map((draft) => draft.check(true)))).includes(false)) return undefined
    if (drafts.length > 1 && (await Promise.all(drafts.map((draft) => draft.isOutdated()))).includes(true))
      return undefined
    let headers: Headers | undefined
    for (const draft of drafts) {
      const isNew = !draft.stored.peek()
      const saved = await draft.save()
      if (!saved) return undefined
      headers = saved.headers
      this.savedSoFar.value = [...this.#named(draft, saved.differences, isNew), ...this.savedSoFar.value]
    }
    if (!headers) return undefined
    const saved = { delivery: await deliveryOf(headers), differences: this.savedSoFar.value }
    this.savedSoFar.value = []
    return saved
  }

  /** Returns what a save would change in one of the drafts. */
  differencesOf(draft: Draft): readonly Difference[] {
    return this.#named(draft, [...draft.differences.value.values()], !draft.stored.value)
  }

  #named(draft: Draft, differences: readonly Difference[], isNew: boolean): readonly Difference[] {
    if (draft === this.main) return differences
    const added = isNew ? [{ label: 'Plugins', removed: [], added: [String(draft.plugin)] }] : []
    return [
      ...added,
      ...differences.map((one) => ({ ...one, label: `${draft.plugin}, ${one.label.toLowerCase()}` })),
    ]
  }
}
