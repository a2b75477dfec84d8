// Detects changes to the code of custom plugins.
import { watch } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import type { Clock, Timer } from '../../base/clock.ts'

export interface PluginCode {
  readonly versions: Readonly<Record<string, string>>
  readonly folders: readonly string[]
}

export interface PluginWatchOptions {
  readonly readCode: () => Promise<PluginCode>
  /**
   * Calls `onChange` for each change in the folder until the returned function is called. Default:
   * `fs.watch`.
   */
  readonly watchFolder?: (folder: string, onChange: () => void) => () => void
  /** Called when plugin code has changed. Calls don't overlap. */
  readonly onCodeChange: () => Promise<void>
  readonly clock: Clock
}

/** Editors write a file in several steps, and users save several files at once. */
const settleMs = 150

export class PluginWatch {
  readonly #options: PluginWatchOptions
  readonly #watched = new Map<string, () => void>()
  #versions: PluginCode['versions'] = {}
  #timer: Timer | undefined
  /** Resolves when the current check has ended. */
  #busy: Promise<void> = Promise.resolve()
  #isStopped = false

  constructor(options: PluginWatchOptions) {
    this.#options = options
  }

  /** Records the current code, to compare later code with. */
  async start(): Promise<void> {
    const { versions, folders } = await this.#options.readCode()
    this.#versions = versions
    this.#watchFolders(folders)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#watchFolders([])
    await this.#busy
  }

  #onFolderChange(): void {
    if (this.#isStopped) return
    this.#timer?.cancel()
    this.#timer = this.#options.clock.after(settleMs, () => {
      this.#busy = this.#busy.then(() => this.#check()).catch(() => undefined)
    })
  }

  async #check(): Promise<void> {
    const { versions, folders } = await this.#options.readCode()
    if (this.#isStopped) return
    this.#watchFolders(folders)
    if (isDeepStrictEqual(versions, this.#versions)) return
    this.#versions = versions
    await this.#options.onCodeChange()
  }

  #watchFolders(folders: readonly string[]): void {
    const { watchFolder = systemWatch } = this.#options
    for (const [folder, release] of this.#watched) {
      if (folders.includes(folder)) continue
      release()
      this.#watched.delete(folder)
    }
    for (const folder of folders) {
      if (!this.#watched.has(folder))
        this.#watched.set(
          folder,
          watchFolder(folder, () => this.#onFolderChange()),
        )
    }
  }
}

/** Ignores folders that can't be watched or have been deleted. */
function systemWatch(folder: string, onChange: () => void): () => void {
  try {
    const watcher = watch(folder, onChange)
    watcher.on('error', () => watcher.close())
    return () => watcher.close()
  } catch {
    return () => {}
  }
}
