// Verifies passwords in one worker thread. Results are cached, as a hash is slow by design.

import QuickLRU from 'quick-lru'
import { ConcurrencyLimiter } from '../../../base/concurrency-limiter.ts'
import type { Row } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import type { Table } from '../../../model/tables/define.ts'
import { dummyHash, isHashed, isOldPassword, isPassword } from '../../../model/tables/password-hash.ts'
import { isMeantAsReference } from '../../../model/tables/reference-text.ts'
import type { PluginHost } from '../../api/host.ts'
import { Refusal } from '../../api/plugin.ts'
import { KeyedDigest } from '../../kit/auth/keyed-digest.ts'
import { type LoginTable, PasswordRehash } from './password-rehash.ts'

/**
 * Hashes computed at once per thread. They share Node's four pool threads with file access and DNS lookups.
 */
const hashesAtOnce = 1

/** Waiting requests per thread. The last one waits about 8 s; further requests get 503. */
const waitersMax = 250

/** Cached results per thread, about 200 bytes each. */
const cachedMax = 10_000

export class PasswordVerifier {
  /** Keyed digests of hash, name and password, so that memory holds no password. */
  readonly #results = new QuickLRU<string, boolean>({ maxSize: cachedMax })
  readonly #pending = new Map<string, Promise<boolean>>()
  readonly #limiter = new ConcurrencyLimiter(hashesAtOnce)
  readonly #digest: KeyedDigest
  readonly #dummyHash: string
  readonly #rehash: PasswordRehash
  readonly #table: LoginTable

  constructor(host: PluginHost, table: LoginTable) {
    this.#table = table
    this.#digest = new KeyedDigest(host.random)
    this.#dummyHash = dummyHash(host.random)
    this.#rehash = new PasswordRehash(host, this.#limiter, table)
  }

  get entity(): Table {
    return this.#table.entity
  }

  /**
   * Checks the password of the credential found by `username`. A missing credential or password takes as long
   * as a wrong password. Results are cached by hash, so a new password is checked again.
   *
   * @throws {Refusal} 503 if too many requests wait
   */
  isRight(credential: Row | null, username: string, password: string): boolean | Promise<boolean> {
    // Older versions hashed a vault reference as if it were the password, so such a string must never log in.
    if (isMeantAsReference(password)) return false
    const owner = String(credential?.[this.#table.owner])
    if (credential && isOldPassword(password, credential.password, owner)) {
      this.#rehash.start(credential, password)
      return true
    }
    const stored = (credential && hashOf(credential)) || this.#dummyHash
    // Neither hashes nor names contain a colon, so the string is unambiguous.
    const cacheKey = this.#digest.of(`${stored}:${username}:${password}`)
    return (
      this.#results.get(cacheKey) ??
      this.#pending.get(cacheKey) ??
      this.#queueCheck(cacheKey, () => isPassword(password, stored, owner))
    )
  }

  /** Waits for a rehash in progress. */
  async stop(): Promise<void> {
    await this.#rehash.stop()
  }

  #queueCheck(cacheKey: string, check: () => Promise<boolean>): Promise<boolean> {
    if (this.#limiter.waiting >= waitersMax) {
      throw new Refusal(503, 'Too many passwords are being checked', { 'Retry-After': '1' })
    }
    const pending = this.#limiter
      .run(check)
      .then((isRight) => {
        this.#results.set(cacheKey, isRight)
        return isRight
      })
      .finally(() => this.#pending.delete(cacheKey))
    this.#pending.set(cacheKey, pending)
    return pending
  }
}

/** Returns the stored hash, or an empty string if the row has no valid hash. */
const hashOf = memoize(({ password }: Row): string => (isHashed(password) ? password : ''))
