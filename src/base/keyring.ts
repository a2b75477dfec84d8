// The keys that seal (encrypt) secrets in Postgres and on a node's disk. The sealed form is a stored format,
// which test vectors pin (test/unit/base/keyring.test.ts):
//
//   $troop$1$<key id>$<base64url of nonce ‖ ciphertext ‖ tag>
//
// The cipher is AES-256-GCM (NIST SP 800-38D), with the table and the column as associated data. The nonce is
// an HMAC of these and the value, so equal values of one column give equal ciphertexts, and indexes keep
// working. That reveals lengths and equality. Two different values share a nonce as rarely as two random
// nonces do, so the standard's limit applies (8.3): a key may seal 2^32 different values, those of lookups
// included. The standard itself allows only counted and random nonces (8.2), so Troop does not claim to
// conform to it.
import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  createSecretKey,
  hkdfSync,
  type KeyObject,
} from 'node:crypto'
import { UndecryptableRows } from './undecryptable-rows.ts'

/** Matches any format version, so that no node mistakes a future format for a plaintext value. */
const sealedStart = /^\$troop\$\d+\$/
const sealedForm = /^\$troop\$1\$([\da-f]{16})\$/
const [nonceBytes, tagBytes] = [12, 16]
const cipherOptions = { authTagLength: tagBytes }

/**
 * The table and column of a value. A sealed value can only be decrypted for the location that it was sealed
 * for.
 */
export interface ColumnLocation {
  readonly table: string
  readonly column: string
}

export class SealingKey {
  /** Not secret. It is derived in the same way as the id of a cluster key. */
  readonly id: string
  readonly #text: string
  readonly #prefix: string
  readonly #cipherKey: KeyObject
  readonly #nonceKey: KeyObject
  readonly #digestKey: KeyObject

  /** @param text  32 bytes in base64 */
  constructor(text: string) {
    const secret = Buffer.from(text, 'base64')
    if (secret.length !== 32) throw new RangeError(`a keyring key must be 32 bytes, got ${secret.length}`)
    // The secret is uniformly random, so HKDF needs no salt (RFC 5869, 3.1 and 3.3).
    const derive = (use: string) =>
      createSecretKey(Buffer.from(hkdfSync('sha256', secret, '', `troop 1 ${use}`, 32)))
    this.id = createHmac('sha256', secret).update('troop key id').digest('hex').slice(0, 16)
    this.#text = text
    this.#prefix = `$troop$1$${this.id}$`
    this.#cipherKey = derive('cipher')
    this.#nonceKey = derive('nonce')
    this.#digestKey = derive('digest')
  }

  /** The prefix of every value that this key seals. */
  get prefix(): string {
    return this.#prefix
  }

  /** Returns the secret, for another thread of this node. */
  reveal(): string {
    return this.#text
  }

  seal(location: ColumnLocation, value: string): string {
    const [associated, bytes] = [associatedData(location), Buffer.from(value)]
    const nonce = createHmac('sha256', this.#nonceKey)
      .update(associated)
      .update(bytes)
      .digest()
      .subarray(0, nonceBytes)
    const cipher = createCipheriv('aes-256-gcm', this.#cipherKey, nonce, cipherOptions).setAAD(associated)
    const parts = [nonce, cipher.update(bytes), cipher.final(), cipher.getAuthTag()]
    return this.#prefix + Buffer.concat(parts).toString('base64url')
  }

  /** Returns undefined if the value is damaged, or was sealed with another key or for another location. */
  decrypt(location: ColumnLocation, sealed: string): string | undefined {
    const encoded = sealed.slice(this.#prefix.length)
    const bytes = Buffer.from(encoded, 'base64url')
    // Node's decoder skips stray characters. Accepting a second encoding of the same value would let it evade
    // lookups and deletions.
    const isWellFormed = sealed.startsWith(this.#prefix) && bytes.toString('base64url') === encoded
    if (!isWellFormed || bytes.length < nonceBytes + tagBytes) return undefined
    const decipher = createDecipheriv(
      'aes-256-gcm',
      this.#cipherKey,
      bytes.subarray(0, nonceBytes),
      cipherOptions,
    )
    decipher.setAAD(associatedData(location)).setAuthTag(bytes.subarray(-tagBytes))
    const value = decipher.update(bytes.subarray(nonceBytes, -tagBytes))
    try {
      decipher.final()
    } catch {
      return undefined
    }
    return value.toString()
  }

  /** Returns a keyed hash, by which a value can be found, but not read. */
  digest(location: ColumnLocation, value: string): string {
    return createHmac('sha256', this.#digestKey)
      .update(associatedData(location))
      .update(value)
      .digest('base64url')
  }
}

/** The keys of a node. Without any, nothing is encrypted or decrypted. */
export class Keyring {
  readonly unopened = new UndecryptableRows()
  #configured: ReadonlyMap<string, SealingKey> = new Map()
  #active: SealingKey | undefined
  #isActiveKnown = false

  /** @param texts  the base64 keys, as in the setting `keyring_keys` */
  constructor(texts: readonly string[]) {
    this.replace(texts)
  }

  get isEmpty(): boolean {
    return this.#configured.size === 0 && !this.#active
  }

  /** The ids of the keys in the settings, in their order. */
  get ids(): string[] {
    return [...this.#configured.keys()]
  }

  /** All keys that `find` returns. The active one may be listed twice. */
  get keys(): SealingKey[] {
    return [...this.#configured.values(), ...(this.#active ? [this.#active] : [])]
  }

  /** The key that the datastore used when this node last inspected it. */
  get active(): SealingKey | undefined {
    return this.#active
  }

  /** The active key stays in memory, so that a mistake in a key file does not interrupt traffic. */
  replace(texts: readonly string[]): void {
    this.#configured = new Map(texts.map((text) => new SealingKey(text)).map((key) => [key.id, key]))
  }

  find(id: string | undefined): SealingKey | undefined {
    return id === this.#active?.id ? this.#active : this.#configured.get(id ?? '')
  }

  /** @param key  undefined if the datastore seals nothing */
  setActive(key: SealingKey | undefined): void {
    this.#active = key
    this.#isActiveKnown = true
  }

  /**
   * After a startup from the node's local copy of the configuration, that copy's key counts as active until
   * the datastore has been inspected.
   */
  assumeActive(id: string | undefined): void {
    if (!this.#isActiveKnown) this.#active = this.find(id)
  }

  /** Returns undefined if the value is not sealed, is damaged, or needs a key that is missing. */
  decrypt(location: ColumnLocation, sealed: string): string | undefined {
    return this.find(keyIdOf(sealed))?.decrypt(location, sealed)
  }
}

/** Returns true if a string begins like a sealed value, even if the rest is damaged. */
export function looksSealed(text: string): boolean {
  return sealedStart.test(text)
}

/** Returns the id of the key that sealed a value, or undefined if the string is not a sealed value. */
export function keyIdOf(text: string): string | undefined {
  return sealedForm.exec(text)?.[1]
}

/**
 * Names contain no NUL byte, so no two locations have the same associated data, and none is a prefix of
 * another.
 */
function associatedData({ table, column }: ColumnLocation): Buffer {
  return Buffer.from(`${table}\0${column}\0`)
}
