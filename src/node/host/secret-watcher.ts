// Reads the files with secrets again while the node runs, so that a rotation needs no reload.
import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { every, type Loop } from '../../base/loop.ts'
import { type Config, rotatedConfig } from '../../settings/config.ts'
import type { ConfigIssue } from '../../settings/errors.ts'
import { listSecretFiles } from '../../settings/secret-files.ts'

/**
 * The files are small. Polling also sees a swapped symlink and a network file system, which `fs.watch`
 * misses.
 */
const intervalMs = 1000

/** A change counts if a second read confirms it, since editors empty or move a file while they save it. */
const settleMs = 100

export class SecretWatcher {
  readonly loop: Loop
  readonly #config: () => Config
  readonly #onRotated: (config: Config) => void
  readonly #clock: Clock
  readonly #logger: Logger
  #logged: readonly ConfigIssue[] = []

  /** @param onRotated  called with the new secrets, which `config` must return from then on */
  constructor(
    config: () => Config,
    onRotated: (config: Config) => void,
    { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
  ) {
    this.#config = config
    this.#onRotated = onRotated
    this.#clock = clock
    this.#logger = logger.scope('node')
    this.loop = every(clock, () => this.#poll())
  }

  async #poll(): Promise<number> {
    if (listSecretFiles(this.#config()).length > 0)
      await this.#read().catch((error) => this.#logger.error('secrets not applied', { error }))
    return intervalMs
  }

  async #read(): Promise<void> {
    const before = this.#config()
    const { config: after, rotated, faults: errors, warnings } = await rotatedConfig(before)
    if (rotated.length > 0) {
      await this.#clock.sleep(settleMs, this.loop.signal)
      if (!isDeepStrictEqual((await rotatedConfig(before)).config, after)) return
    }
    // A reload in the meantime has read the files itself.
    if (this.#config() !== before || this.loop.signal.aborted) return
    this.#logNew('secret file not used, the former secret stays', errors)
    this.#logNew('token file needs attention', warnings)
    this.#logged = [...errors, ...warnings]
    if (rotated.length === 0) return
    this.#onRotated(after)
    this.#logger.info('secrets read again', { settings: rotated })
  }

  #logNew(message: string, issues: readonly ConfigIssue[]): void {
    for (const issue of issues) {
      if (this.#logged.some((known) => isDeepStrictEqual(known, issue))) continue
      this.#logger.warn(message, { setting: issue.property, reason: issue.reason })
    }
  }
}
