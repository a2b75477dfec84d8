// The statements that one session of the server keeps prepared. Postgres itself plans a statement again when
// one of its tables is altered or replaced, and takes the table locks at each execution.
import { hash } from 'node:crypto'
import type pg from 'pg'

const preparedMarker = '/* prepared */ '

/** Each prepared statement takes about 50 KB in the server. A session that has this many drops them all. */
export const preparedMax = 100

/**
 * Marks a statement that sessions keep prepared. Its plan may be built for empty tables and then be reused,
 * so the statement must not leave Postgres the choice to scan a table that grows.
 */
export function prepared(text: string): string {
  return preparedMarker + text
}

/**
 * Returns true if the server lacks a prepared statement (26000) or has its name already (42P05), as behind an
 * unnoticed pooler, or if a column of its result has got another type, which has no SQLSTATE of its own.
 */
export function isStalePreparation(error: unknown): boolean {
  const { code, routine } = error as pg.DatabaseError
  return code === '26000' || code === '42P05' || routine === 'RevalidateCachedQuery'
}

export class PreparedStatements {
  /** Statement names by SQL text. */
  readonly #names = new Map<string, string>()
  /** The statements that the message in flight prepares. */
  #unconfirmed: string[] = []
  /** Includes the names of failed messages, which the server may or may not have. */
  #count = 0

  get isFull(): boolean {
    return this.#count >= preparedMax
  }

  /**
   * Returns undefined for a statement that is sent as text. The caller must prepare the statement if `isNew`
   * is true.
   */
  nameOf(text: string): { readonly name: string; readonly isNew: boolean } | undefined {
    if (!text.startsWith(preparedMarker)) return undefined
    const known = this.#names.get(text)
    if (known) return { name: known, isNew: false }
    if (this.isFull) return undefined
    // With the hash, a name means the same statement in every session, even behind an unnoticed pooler.
    const name = `troop_${this.#count++}_${hash('sha256', text).slice(0, 16)}`
    this.#names.set(text, name)
    this.#unconfirmed.push(text)
    return { name, isNew: true }
  }

  /** Call it with the outcome of each message. A failed one may have ended before it prepared anything. */
  settle(hasSucceeded: boolean): void {
    if (!hasSucceeded) for (const text of this.#unconfirmed) this.#names.delete(text)
    this.#unconfirmed = []
  }
}
