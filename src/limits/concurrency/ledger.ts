// The held permits and the queue of each key.
import type { PermitLimits } from '../../plugins/api/shipped.ts'

/** `timeout` is for a claim that has waited, `full` for one that the queue had no room for. */
export type Verdict = 'granted' | 'full' | 'timeout'

export interface Claim extends PermitLimits {
  /** Unique on the node that holds it. */
  readonly id: number
  readonly key: string
  isHeld: boolean
  /**
   * True once its time to wait is over. It can still get a permit that is free when it is first looked at.
   */
  isLate: boolean
}

export interface LedgerRules<C extends Claim> {
  /** Returns the limits that apply to the claim; undefined while nothing can be decided. */
  limitsOf(claim: C): PermitLimits | undefined
  /** The ledger has set `isHeld` of a granted claim, and has removed a refused one. */
  onVerdict(claim: C, verdict: Verdict): void
}

interface Line<C> {
  readonly held: Set<C>
  /** In the order of arrival. */
  readonly waiting: Set<C>
  /**
   * The last claim that came to wait. Its `conn` applies to the whole queue, since the configuration can
   * change.
   */
  newest: C
}

export class Ledger<C extends Claim> {
  readonly #rules: LedgerRules<C>
  /** A key without claims has no line. */
  readonly #lines = new Map<string, Line<C>>()

  constructor(rules: LedgerRules<C>) {
    this.#rules = rules
  }

  get keyCount(): number {
    return this.#lines.size
  }

  /** Grants, queues or refuses the claim. */
  add(claim: C): void {
    const line = this.#enter(claim)
    this.#grant(claim.key, line)
    if (line.waiting.has(claim)) this.#refuseIfOver(claim, line.waiting.size)
  }

  /** Adds claims of which some may be held already, and decides about all that wait. */
  restore(claims: Iterable<C>): void {
    for (const claim of claims) this.#enter(claim)
    for (const [key, line] of this.#lines) {
      this.#grant(key, line)
      let queued = 0
      for (const claim of line.waiting) if (!this.#refuseIfOver(claim, queued + 1)) queued++
    }
  }

  /** Ends the wait of a claim, unless it is held. */
  expire(claim: C): void {
    claim.isLate = true
    if (this.#lines.get(claim.key)?.waiting.has(claim)) this.#refuseIfOver(claim, 0)
  }

  /** Gives a held permit to the next claim. */
  remove(claim: C): void {
    const line = this.#lines.get(claim.key)
    if (line?.held.delete(claim) || line?.waiting.delete(claim)) this.#grant(claim.key, line)
  }

  /** Removes claims without passing their permits on. */
  forget(claims: Iterable<C>): void {
    for (const claim of claims) {
      const line = this.#lines.get(claim.key)
      if (line?.held.delete(claim) || line?.waiting.delete(claim)) this.#dropIfEmpty(claim.key, line)
    }
  }

  clear(): void {
    this.#lines.clear()
  }

  #enter(claim: C): Line<C> {
    const line = this.#lines.get(claim.key) ?? { held: new Set(), waiting: new Set(), newest: claim }
    this.#lines.set(claim.key, line)
    if (!claim.isHeld) line.newest = claim
    line[claim.isHeld ? 'held' : 'waiting'].add(claim)
    return line
  }

  #grant(key: string, line: Line<C>): void {
    for (const claim of line.waiting) {
      if (line.held.size >= (this.#rules.limitsOf(line.newest)?.conn ?? 0)) break
      line.waiting.delete(claim)
      line.held.add(claim)
      claim.isHeld = true
      this.#rules.onVerdict(claim, 'granted')
    }
    this.#dropIfEmpty(key, line)
  }

  /**
   * Returns true if it has refused the claim.
   * @param position  in the queue, from 1
   */
  #refuseIfOver(claim: C, position: number): boolean {
    const limits = this.#rules.limitsOf(claim)
    if (!limits) return false
    const isFull = position > limits.burst
    if (!isFull && !claim.isLate) return false
    this.forget([claim])
    this.#rules.onVerdict(claim, isFull ? 'full' : 'timeout')
    return true
  }

  #dropIfEmpty(key: string, { held, waiting }: Line<C>): void {
    if (held.size === 0 && waiting.size === 0) this.#lines.delete(key)
  }
}
