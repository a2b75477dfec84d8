// Seals attributes such as passwords: Postgres stores a hash instead of the text.
import { ConcurrencyLimiter } from '../../base/concurrency-limiter.ts'
import type { JsonObject, Row } from '../../base/json.ts'
import type { Random } from '../../base/random.ts'
import type { Table } from '../../tables/define.ts'
import { trimText } from '../../tables/trimming.ts'

/** Hashing occupies a thread of libuv's pool, which files and DNS lookups need, too. */
const sealsAtOnce = 1

/** Texts and their hashes, by attribute. */
export type Seals = ReadonlyMap<string, { readonly text: string; readonly sealed: string }>

export class Sealer {
  readonly #random: Random
  readonly #limiter = new ConcurrencyLimiter(sealsAtOnce)

  constructor(random: Random) {
    this.#random = random
  }

  /** Seals attributes of `input`. Hashing is slow, so call this before a row is locked. */
  async sealAttributes({ fields }: Table, input: JsonObject): Promise<Seals> {
    const seals = new Map<string, { text: string; sealed: string }>()
    for (const [name, field] of Object.entries(fields)) {
      const { seal } = field
      const given = Object.hasOwn(input, name) ? input[name] : undefined
      if (!seal || typeof given !== 'string') continue
      // Validation trims, too, and `applySeals` compares with its result.
      const text = trimText(field, given)
      if (text !== '')
        seals.set(name, { text, sealed: await this.#limiter.run(() => seal(text, this.#random)) })
    }
    return seals
  }
}

/** Puts seals into a validated row. A value that equals the stored one is a hash already, and stays. */
export function applySeals(row: Row, seals: Seals, current?: Row): Row {
  const changed = [...seals].filter(([name, { text }]) => row[name] === text && current?.[name] !== text)
  return { ...row, ...Object.fromEntries(changed.map(([name, { sealed }]) => [name, sealed])) }
}
