// The keys of the keyring, as operators distribute them to the simulated machines.
import { SealingKey } from '../../src/base/keyring.ts'
import type { Random } from '../../src/base/random.ts'
import { randomFor } from './chance.ts'
import type { World } from './world.ts'

export class KeyFiles {
  readonly #world: World
  readonly #random: Random
  readonly #keys: SealingKey[] = []
  /** The files that get no new keys, by host. */
  readonly #frozen = new Map<string, readonly SealingKey[]>()
  readonly #mendedAtMs = new Map<string, number>()

  constructor(world: World) {
    this.#world = world
    this.#random = randomFor(world.plan.seed, 'keys')
  }

  /** Returns the setting `keyring_keys` of a machine. */
  read(host?: string): string[] {
    return (this.#frozen.get(host ?? '') ?? this.#keys).map((key) => key.reveal())
  }

  /** Appends a new key to all files that are not frozen, and returns its id. */
  add(): string {
    const key = new SealingKey(Buffer.from(this.#random.hex(32), 'hex').toString('base64'))
    this.#keys.push(key)
    this.#reload()
    return key.id
  }

  /**
   * Returns the call that gives the machine all keys; undefined if its file is frozen already.
   * @param lostId  a key that the file loses
   */
  freeze(host: string, lostId?: string): (() => void) | undefined {
    if (this.#frozen.has(host)) return undefined
    const kept = this.#keys.filter(({ id }) => id !== lostId)
    this.#frozen.set(host, kept)
    return () => {
      this.#frozen.delete(host)
      this.#mendedAtMs.set(host, this.#world.scheduler.now)
      this.#reload()
    }
  }

  wasFrozenSince(host: string, atMs: number): boolean {
    return this.#frozen.has(host) || (this.#mendedAtMs.get(host) ?? Number.NEGATIVE_INFINITY) >= atMs
  }

  #reload(): void {
    for (const { keyring, host } of this.#world.nodes) keyring.replace(this.read(host))
  }
}
