// The one test of whether a datastore is whole and ours. Any other datastore counts as away, so nodes serve
// from their copies.
//
// The invariant: a statement runs only on a datastore that has passed this test. An inspection is too dear
// for each statement, so it yields a fingerprint, which the server compares in the transaction of each
// statement. Therefore even a restore that begins between two heartbeats gets no half-filled table read, and
// no write past a missing trigger.
import type { Keyring } from '../../base/keyring.ts'
import { DatastoreError, DatastoreUnusable } from './errors.ts'
import { requireKey } from './sealing.ts'

export type Flaw =
  | { readonly kind: 'no-tables' }
  /** `detail` is a clause about the datastore. */
  | { readonly kind: 'incomplete'; readonly detail: string }
  /** `detail` names the table. */
  | { readonly kind: 'locked'; readonly detail: string }
  /** It is whole, but of an older version. `detail` names a missing migration. */
  | { readonly kind: 'outdated'; readonly detail: string }

export interface Inspection {
  /** Undefined if the datastore is whole. */
  readonly flaw: Flaw | undefined
  /** Null until the first node has registered. */
  readonly cluster: string | null
  /** True if the datastore has routes or APIs, or a person has agreed that it has none. */
  readonly isWanted: boolean
  /** The id of the key that seals its secrets. */
  readonly keyId?: string | null
  /** True for a standby, or by a setting. Control planes of 0.5.0 do not tell. */
  readonly isReadOnly?: boolean
  /** Changes when the datastore is replaced, loses a trigger, or gets another key. */
  readonly fingerprint: string
}

/** One statement on one connection. */
export interface Passage<T> {
  inspect(): Promise<Inspection>
  /**
   * Must fail without any effect, with the SQLSTATE `otherFingerprint`, if the datastore has another
   * fingerprint.
   */
  send(fingerprint: string): Promise<T>
}

/** The node that uses the datastore. */
export interface GateUser {
  /**
   * Returns the id of the cluster whose configuration the node holds; undefined if it has nothing to lose.
   */
  heldCluster(): Promise<string | undefined>
  /** Called when an incomplete datastore is whole again. Its rows may have changed without events. */
  onMended(): void
  /** Called when a write has failed for lack of disk space. */
  onFull?(refusal: DatastoreUnusable): void
  /** Called if the node lacks the key of a whole datastore that takes writes, and so cannot register. */
  onKeyMissing(cluster: string | null, error: unknown): Promise<void>
}

const insufficientPrivilege = '42501'

/** undefined_object. */
export const otherFingerprint = '42704'

/** Also undefined_table, lock_not_available and deadlock_detected. */
const doubtfulStates: ReadonlySet<string | undefined> = new Set([
  otherFingerprint,
  '42P01',
  '55P03',
  '40P01',
  insufficientPrivilege,
])

export class Gate {
  readonly #keyring: Keyring | undefined
  #user: GateUser | undefined
  #onOtherCluster: (() => void) | undefined
  /** Undefined while the gate is closed. */
  #fingerprint: string | undefined
  #lastFingerprint: string | undefined
  #inspecting: Promise<string> | undefined
  #wasIncomplete = false

  /** @param keyring  must have the active key, and is told which one that is; undefined for a replica */
  constructor(keyring: Keyring | undefined) {
    this.#keyring = keyring
  }

  /** That of the datastore on which statements last ran; undefined before the first. */
  get lastFingerprint(): string | undefined {
    return this.#lastFingerprint
  }

  /** Makes the next statement inspect the datastore. */
  close(): void {
    this.#fingerprint = undefined
  }

  /** Closes the gate, because another gate on the way has found the datastore half restored. */
  noteIncomplete(): void {
    this.close()
    this.#wasIncomplete = true
  }

  /** Only a failed write shows a full disk: reads and heartbeats need no new page, and so go on. */
  noteFailedWrite(error: unknown): void {
    const refusal = asRefusalOfWrites(error)
    if (refusal?.condition === 'full') this.#user?.onFull?.(refusal)
  }

  /** Without a user, any cluster counts as ours. */
  attach(user: GateUser): void {
    this.#user = user
  }

  /** Calls `listener` each time that the gate refuses the tables of another cluster. */
  onOtherCluster(listener: () => void): void {
    this.#onOtherCluster = listener
  }

  /**
   * Sends a statement, and sends it again if the datastore has changed and is still usable.
   * @throws {DatastoreUnusable} or the error of the statement
   */
  async pass<T>(passage: Passage<T>): Promise<T> {
    let fingerprint = this.#fingerprint ?? (await this.#open(passage))
    for (;;) {
      try {
        return await passage.send(fingerprint)
      } catch (error) {
        if (!isDoubtful(error)) throw error
        const used = fingerprint
        if (this.#fingerprint === used) this.#fingerprint = undefined
        fingerprint = this.#fingerprint ?? (await this.#open(passage))
        // The datastore is as it was, so the error is the statement's own.
        if (fingerprint === used) throw error
      }
    }
  }

  /**
   * Migrations may run on a datastore without tables or of an older version, if it would be ours afterwards,
   * and if its key is at hand.
   * @throws {DatastoreUnusable}
   */
  async requireMigratable(inspection: Inspection): Promise<void> {
    const { flaw } = inspection
    if (flaw?.kind === 'incomplete' || flaw?.kind === 'locked') throw refusalOf(flaw)
    await this.#requireOurs(inspection)
    await this.#requireKey(inspection)
  }

  async #requireKey({ keyId = null, cluster, isReadOnly }: Inspection): Promise<void> {
    try {
      if (this.#keyring) requireKey(this.#keyring, keyId)
    } catch (error) {
      if (!isReadOnly) await this.#user?.onKeyMissing(cluster, error)
      throw error
    }
  }

  /** Callers that come during an inspection share it. */
  #open(passage: Passage<unknown>): Promise<string> {
    this.#inspecting ??= this.#inspect(passage).finally(() => {
      this.#inspecting = undefined
    })
    return this.#inspecting
  }

  async #inspect(passage: Passage<unknown>): Promise<string> {
    const inspection = await passage.inspect().catch((error) => {
      if (!isDoubtful(error)) throw error
      throw asDenial(error) ?? refusalOf({ kind: 'incomplete', detail: 'its tables are changing' })
    })
    const { flaw, keyId = null, fingerprint } = inspection
    this.#wasIncomplete ||= flaw?.kind === 'incomplete'
    await this.requireMigratable(inspection)
    if (flaw) throw refusalOf(flaw)
    this.#keyring?.setActive(requireKey(this.#keyring, keyId))
    this.#fingerprint = fingerprint
    this.#lastFingerprint = fingerprint
    if (this.#wasIncomplete) this.#user?.onMended()
    this.#wasIncomplete = false
    return fingerprint
  }

  async #requireOurs({ flaw, cluster, isWanted }: Inspection): Promise<void> {
    if (isWanted) return
    const held = await this.#user?.heldCluster()
    if (held === undefined || held === cluster) return
    if (flaw?.kind === 'no-tables') throw refusalOf(flaw)
    this.#onOtherCluster?.()
    throw new DatastoreUnusable(
      'other-cluster',
      'the database belongs to another cluster, which has no routes',
    )
  }
}

function isDoubtful(error: unknown): boolean {
  return error instanceof DatastoreError && doubtfulStates.has(error.sqlState)
}

function refusalOf(flaw: Flaw): DatastoreUnusable {
  switch (flaw.kind) {
    case 'no-tables':
      return new DatastoreUnusable(flaw.kind, 'the database has no tables of troop')
    case 'incomplete':
      return new DatastoreUnusable(flaw.kind, `the database is half restored: ${flaw.detail}`)
    case 'locked':
      return new DatastoreUnusable(flaw.kind, `the database is locked: another session holds ${flaw.detail}`)
    case 'outdated':
      return new DatastoreUnusable(flaw.kind, `the database lacks the migration ${flaw.detail}`)
  }
}

/**
 * A restore by another user, with `--no-owner` or `--no-privileges`, leaves tables that the node may not use.
 */
function asDenial(error: unknown): DatastoreUnusable | undefined {
  if (!(error instanceof DatastoreError) || error.sqlState !== insufficientPrivilege) return undefined
  return new DatastoreUnusable('denied', 'the database denies this node the use of its tables', error.cause)
}

/** Returns the error of a write as an outage if the datastore takes no writes at all; else undefined. */
export function asRefusalOfWrites(error: unknown): DatastoreUnusable | undefined {
  if (!(error instanceof DatastoreError)) return undefined
  switch (error.sqlState) {
    case '25006':
      return new DatastoreUnusable('read-only', 'the database is read-only', error.cause)
    case '53100':
      return new DatastoreUnusable('full', 'the database has no room left on its disk', error.cause)
    case '55P03':
      return new DatastoreUnusable(
        'locked',
        'Postgres takes no changes, since another session holds a lock',
        error.cause,
      )
    default:
      return asDenial(error)
  }
}
