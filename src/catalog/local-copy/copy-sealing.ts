// The form in which a local copy stores its rows. With a key, each row image is sealed (encrypted) as a
// whole, and each lookup key is replaced by a keyed hash, so SQLite never sees a secret. Ids stay in
// plaintext. This is a stored format, which a test vector pins
// (test/unit/catalog/local-copy/copy-sealing.test.ts).
import type { SealingKey } from '../../base/keyring.ts'
import { CopyKeyMissing, CopyUnusable } from './errors.ts'

export class CopySealing {
  /** Undefined for an unencrypted copy. */
  readonly keyId: string | undefined
  readonly #key: SealingKey | undefined

  /** @throws {CopyKeyMissing} */
  constructor(keyId: string | undefined, keys: ReadonlyMap<string, SealingKey>) {
    this.keyId = keyId
    if (keyId === undefined) return
    this.#key = keys.get(keyId)
    if (!this.#key) throw new CopyKeyMissing(keyId)
  }

  seal(entity: string, image: string): string {
    return this.#key?.seal({ table: entity, column: '$image' }, image) ?? image
  }

  /** @throws {CopyUnusable} */
  decrypt(entity: string, stored: string): string {
    const image = this.#key ? this.#key.decrypt({ table: entity, column: '$image' }, stored) : stored
    if (image === undefined) throw new CopyUnusable('an entity is corrupted')
    return image
  }

  /** @param lookup  an index into the entity's lookups */
  hash(entity: string, lookup: number, key: string): string {
    return this.#key?.digest({ table: entity, column: `$key${lookup}` }, key) ?? key
  }
}
