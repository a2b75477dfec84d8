// The gate is the single check of whether a datastore is intact and belongs to this cluster. Any other
// datastore counts as unreachable, so nodes serve from their local copies.
//
// The invariant: a statement runs only on a datastore that has passed this check. An inspection is too
// expensive for each statement, so it yields a fingerprint, which the server compares in the transaction of
// each statement. So even during a restore that begins between two heartbeats, no half-filled table is read,
// and no write bypasses a missing trigger.
import type { Keyring } from '../../base/keyring.ts'
import { DatastoreError, DatastoreUnusable } from './errors.ts'
import { requireKey } from './sealing.ts'

export type DatastoreDefect =
  | { readonly kind: 'no-tables' }
  /** `detail` is a clause about the datastore. */
  | { readonly kind: 'incomplete'; readonly detail: string }
  /** `detail` names the table. */
  | { readonly kind: 'locked'; readonly detail: string }
  /** The datastore is intact, but of an older version. `detail` names a missing migration. */
  | { readonly kind: 'outdated'; readonly detail: string }

export interface Inspection {
  /** Undefined if the datastore is intact. */
  readonly flaw: DatastoreDefect | undefined
  /** Null until the first node has registered. */
  readonly cluster: string | null
  /** True if the datastore has routes or APIs, or a person has agreed that it has none. */
  readonly isWanted: boolean
  /** The id of the key that seals its secrets. */
  readonly keyId?: string | null
  /** True for a standby, or by a setting. */
  readonly isReadOnly?: boolean
  /** Changes when the datastore is replaced, loses a trigger, or gets another key. */
  readonly fingerprint: string
}

/** One statement on one connection. */
export interface GatedStatement<T> {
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
  /** Called when an incomplete datastore is intact again. Its rows may have changed without events. */
  onRestored(): void
  /** Called when a write has failed for lack of disk space. */
  onFull?(rejection: DatastoreUnusable): void
  /** Called if the node lacks the key of an intact datastore that accepts writes, and so cannot register. */
  onKeyMissing(cluster: string | null, error: unknown): Promise<void>
}

const insufficientPrivilege = '42501'

/** undefined_object. */
export const otherFingerprint = '42704'

/**
 * The SQLSTATEs after which the datastore is inspected again. The literals are undefined_table,
 * lock_not_available and deadlock_detected.
 */
const recheckStates: ReadonlySet<string | undefined> = new Set([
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

  /**
   * @param keyring  must have the active key, and the gate marks that key as active in it; undefined for a
   *   replica
   */
  constructor(keyring: Keyring | undefined) {
    this.#keyring = keyring
  }

  /** The fingerprint of the datastore on which statements last ran; undefined before the first. */
  get lastFingerprint(): string | undefined {
    return this.#lastFingerprint
  }

  /** Makes the next statement inspect the datastore. */
  close(): void {
    this.#fingerprint = undefined
  }

  /**
   * Closes the gate, because another gate between this node and Postgres has found the datastore half
   * restored.
   */
  noteIncomplete(): void {
    this.close()
    this.#wasIncomplete = true
  }

  /** Only a failed write shows a full disk: reads and heartbeats need no new page, and so keep working. */
  noteFailedWrite(error: unknown): void {
    const rejection = asWriteOutage(error)
    if (rejection?.condition === 'full') this.#user?.onFull?.(rejection)
  }

  /** Without a user, any cluster counts as ours. */
  attach(user: GateUser): void {
    this.#user = user
  }

  /** Calls `listener` each time that the gate rejects the tables of another cluster. */
  onOtherCluster(listener: () => void): void {
    this.#onOtherCluster = listener
  }

  /**
   * Sends a statement, and sends it again if the datastore has changed and is still usable.
   * @throws {DatastoreUnusable} or the error of the statement
   */
  async pass<T>(statement: GatedStatement<T>): Promise<T> {
    let fingerprint = this.#fingerprint ?? (await this.#open(statement))
    for (;;) {
      try {
        return await statement.send(fingerprint)
      } catch (error) {
        if (!needsRecheck(error)) throw error
        const used = fingerprint
        if (this.#fingerprint === used) this.#fingerprint = undefined
        fingerprint = this.#fingerprint ?? (await this.#open(statement))
        // The datastore is as it was, so the error is the statement's own.
        if (fingerprint === used) throw error
      }
    }
  }

  /**
   * Migrations may run on a datastore without tables or of an older version, if it would be ours afterwards,
   * and if its key is available.
   * @throws {DatastoreUnusable}
   */
  async requireMigratable(inspection: Inspection): Promise<void> {
    const { flaw } = inspection
    if (flaw?.kind === 'incomplete' || flaw?.kind === 'locked') throw toUnusableError(flaw)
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
  #open(statement: GatedStatement<unknown>): Promise<string> {
    this.#inspecting ??= this.#inspect(statement).finally(() => {
      this.#inspecting = undefined
    })
    return this.#inspecting
  }

  async #inspect(statement: GatedStatement<unknown>): Promise<string> {
    const inspection = await statement.inspect().catch((error) => {
      if (!needsRecheck(error)) throw error
      throw asDenial(error) ?? toUnusableError({ kind: 'incomplete', detail: 'its tables are changing' })
    })
    const { flaw, keyId = null, fingerprint } = inspection
    this.#wasIncomplete ||= flaw?.kind === 'incomplete'
    await this.requireMigratable(inspection)
    if (flaw) throw toUnusableError(flaw)
    this.#keyring?.setActive(requireKey(this.#keyring, keyId))
    this.#fingerprint = fingerprint
    this.#lastFingerprint = fingerprint
    if (this.#wasIncomplete) this.#user?.onRestored()
    this.#wasIncomplete = false
    return fingerprint
  }

  async #requireOurs({ flaw, cluster, isWanted }: Inspection): Promise<void> {
    if (isWanted) return
    const held = await this.#user?.heldCluster()
    if (held === undefined || held === cluster) return
    if (flaw?.kind === 'no-tables') throw toUnusableError(flaw)
    this.#onOtherCluster?.()
    throw new DatastoreUnusable(
      'other-cluster',
      'the database belongs to another cluster, which has no routes',
    )
  }
}

function needsRecheck(error: unknown): boolean {
  return error instanceof DatastoreError && recheckStates.has(error.sqlState)
}

function toUnusableError(flaw: DatastoreDefect): DatastoreUnusable {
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

/** Returns the error of a write as an outage if the datastore accepts no writes at all; else undefined. */
export function asWriteOutage(error: unknown): DatastoreUnusable | undefined {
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
