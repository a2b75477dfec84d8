// Sends this node's claims (requests for limit-conn permits) to the nodes that own their keys. While an owner
// is unreachable, or has a different view (member list), this node grants permits from its own fixed share of
// the limit instead.
import { type Claim, type Decision, Ledger } from './ledger.ts'
import type { ToHolder, ToOwner } from './message.ts'
import { Separation } from './separation.ts'
import type { View } from './view.ts'

export interface PermitHolderDeps {
  send(to: string, message: ToOwner): void
  onDecision(claim: Claim, decision: Decision, isFromShare: boolean): void
}

/** This node's session state with one owner. */
interface Link {
  readonly owner: string
  readonly claims: Map<number, Claim>
  /** The session that the owner has last offered. It is open if its view is this node's. */
  offer: { readonly session: number; readonly view: string } | undefined
  separation: Separation
}

export class PermitHolder {
  readonly #deps: PermitHolderDeps
  readonly #links = new Map<string, Link>()
  /**
   * Decides the claims for owners that have been separated from this node for too long, within this node's
   * share.
   */
  readonly #shares = new Ledger<Claim>({
    limitsOf: ({ key, conn, burst }) => ({
      conn: this.#shareOf(key, conn),
      burst: this.#shareOf(key, burst),
    }),
    onDecision: (claim, decision) => this.#handleDecision(this.#linkOf(claim), claim, decision, true),
  })
  #view: View

  constructor(view: View, deps: PermitHolderDeps) {
    this.#view = view
    this.#deps = deps
  }

  get isSettled(): boolean {
    return this.#links.values().every((link) => this.#sessionOf(link) !== undefined)
  }

  add(claim: Claim): void {
    const link = this.#linkOf(claim)
    link.claims.set(claim.id, claim)
    const session = this.#sessionOf(link)
    if (session !== undefined) this.#sendClaim(link, session, claim)
    else if (link.separation.isLasting) this.#shares.add(claim)
  }

  expire(claim: Claim): void {
    this.#shares.expire(claim)
    this.#notifyOwner(this.#linkOf(claim), 'expire', claim)
  }

  remove(claim: Claim): void {
    const link = this.#linkOf(claim)
    link.claims.delete(claim.id)
    this.#shares.remove(claim)
    this.#notifyOwner(link, 'release', claim)
  }

  setView(view: View): void {
    const links = [...this.#links.values()]
    const wasOpen = new Set(links.filter((link) => this.#sessionOf(link) !== undefined))
    const claims = links.flatMap((link) => [...link.claims.values()]).sort((a, b) => a.id - b.id)
    this.#view = view
    this.#shares.clear()
    for (const link of links) {
      link.claims.clear()
      link.separation = new Separation()
      if (!view.members.includes(link.owner)) this.#links.delete(link.owner)
      // An owner that has the new view first has offered a session for it, which stays.
      else if (wasOpen.has(link)) this.reset(link.owner)
    }
    for (const claim of claims) this.#linkOf(claim).claims.set(claim.id, claim)
    for (const link of this.#links.values()) this.#replyToOffer(link)
  }

  /** Ends the session with an owner, and requests a new one. */
  reset(owner: string): void {
    const link = this.#links.get(owner)
    if (!link) return
    link.offer = undefined
    if (!this.#view.members.includes(owner)) this.#links.delete(owner)
    this.#deps.send(owner, { kind: 'hello' })
  }

  receive(from: string, message: ToHolder): void {
    if (message.kind === 'ask') {
      const link = this.#links.get(from) ?? this.#addLink(from)
      link.offer = message
      this.#replyToOffer(link)
      return
    }
    const link = this.#links.get(from)
    const claim = link?.claims.get(message.id)
    if (link && claim && this.#sessionOf(link) === message.session)
      this.#handleDecision(link, claim, message.verdict, false)
  }

  tick(now: number, isConnected: (member: string) => boolean): void {
    for (const link of this.#links.values()) {
      if (this.#sessionOf(link) !== undefined) continue
      const { separation, claims, offer, owner } = link
      if (!separation.observe(offer !== undefined || !isConnected(owner), now)) continue
      if (separation.isLasting) this.#shares.restore(claims.values())
      else this.#shares.forget(claims.values())
    }
  }

  #replyToOffer(link: Link): void {
    if (!link.offer) return
    const { session, view } = link.offer
    const isOpen = view === this.#view.id
    if (isOpen) {
      this.#shares.forget(link.claims.values())
      link.separation = new Separation()
      for (const claim of link.claims.values()) this.#sendClaim(link, session, claim)
    }
    this.#deps.send(link.owner, { kind: isOpen ? 'reported' : 'differs', session })
  }

  #handleDecision(link: Link, claim: Claim, decision: Decision, isFromShare: boolean): void {
    if (decision === 'granted') claim.isHeld = true
    else link.claims.delete(claim.id)
    this.#deps.onDecision(claim, decision, isFromShare)
  }

  #sendClaim({ owner }: Link, session: number, { id, key, conn, burst, isHeld, isLate }: Claim): void {
    this.#deps.send(owner, { kind: 'claim', session, claim: { id, key, conn, burst, isHeld, isLate } })
  }

  /** Without a session, nothing is sent: the next report of all claims updates the owner. */
  #notifyOwner(link: Link, kind: 'expire' | 'release', { id }: Claim): void {
    const session = this.#sessionOf(link)
    if (session !== undefined) this.#deps.send(link.owner, { kind, session, id })
  }

  #sessionOf({ offer }: Link): number | undefined {
    return offer?.view === this.#view.id ? offer.session : undefined
  }

  #linkOf({ key }: Claim): Link {
    const owner = this.#view.ownerOf(key)
    const known = this.#links.get(owner)
    if (known) return known
    this.#deps.send(owner, { kind: 'hello' })
    return this.#addLink(owner)
  }

  #addLink(owner: string): Link {
    const link = { owner, claims: new Map(), offer: undefined, separation: new Separation() }
    this.#links.set(owner, link)
    return link
  }

  #shareOf(key: string, total: number): number {
    return this.#view.shareOf(this.#view.self, key, total)
  }
}
