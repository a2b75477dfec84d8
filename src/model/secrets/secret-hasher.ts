// Hashes passwords and client secrets before they are stored. A hash takes up to 30 ms of a core, in Node's
// thread pool.
import { ConcurrencyLimiter } from '../../base/concurrency-limiter.ts'
import type { JsonObject, Row } from '../../base/json.ts'
import type { Random } from '../../base/random.ts'
import type { Entity, HashedField } from '../schema.ts'

/** Maps each secret to its hash. */
export type Hashes = ReadonlyMap<string, string>

/** The number of concurrent hashes. File access and DNS lookups use the same four threads. */
const defaultConcurrency = 2

export class SecretHasher {
  readonly #random: Random
  readonly #limiter: ConcurrencyLimiter

  constructor(random: Random, concurrency = defaultConcurrency) {
    this.#random = random
    this.#limiter = new ConcurrencyLimiter(concurrency)
  }

  /** Hashes the secret of an input, before any row is locked. */
  async hashInput({ hashed }: Entity, input: JsonObject): Promise<Hashes> {
    const text = hashed && input[hashed.name]
    // Form values are strings.
    const isNeeded = typeof text === 'string' && text !== '' && !hashed?.isHash(text) && hashed?.isUsed(input)
    return new Map(isNeeded && hashed ? [[text, await this.hash(hashed, text)]] : [])
  }

  /**
   * Returns a valid row with its secret hashed. A hash that clients send back is not hashed again.
   * @param stored  the row that is changed
   * @param hashes  from `hashInput`; a secret that is missing there is hashed now
   */
  async hideSecret({ hashed }: Entity, row: Row, stored: Row | undefined, hashes: Hashes): Promise<Row> {
    const text = hashed && row[hashed.name]
    if (!hashed || typeof text !== 'string' || !hashed.isUsed(row) || hashed.isHash(text)) return row
    if (stored && hashed.isUsed(stored) && stored[hashed.name] === text) return row
    return { ...row, [hashed.name]: hashes.get(text) ?? (await this.hash(hashed, text)) }
  }

  hash({ hash }: Pick<HashedField, 'hash'>, secret: string): Promise<string> {
    return this.#limiter.run(() => hash(secret, this.#random))
  }

  /** See `HashedField.isSecretOf`. */
  isSecretOf({ isSecretOf }: HashedField, row: Row, text: string, isHash: boolean): Promise<boolean> {
    return this.#limiter.run(() => isSecretOf(row, text, isHash))
  }
}
