// All decisions of one node about permits, without sockets and timers. DESIGN.md has the invariant.
import type { PermitOptions } from '../../plugins/api/shipped.ts'
import { type Claim, Ledger, type Verdict } from './ledger.ts'
import type { PermitMessage } from './message.ts'
import { PermitHolder } from './permit-holder.ts'
import { PermitOwner } from './permit-owner.ts'
import type { View } from './view.ts'

/** Neither function may call the state back. */
export interface PermitEffects {
  /** Messages to one node must arrive in order. If one may be lost, the caller must call `reset`. */
  send(to: string, message: PermitMessage): void
  /** Called at most once for a claim. */
  onVerdict(id: number, verdict: Verdict, isFromShare: boolean): void
}

export interface ClaimAsk extends PermitOptions {
  /** True for a permit that a data plane holds already. The claim takes no turn, and gets no verdict. */
  readonly isHeld?: boolean
}

export class PermitState {
  readonly #claims = new Map<number, Claim & { readonly isLocal: boolean }>()
  readonly #local: Ledger<Claim>
  readonly #holder: PermitHolder
  readonly #owner: PermitOwner
  /** Messages between the two roles of this node. They wait until the sender has finished its step. */
  #ownMessages: PermitMessage[] = []
  #view: View

  constructor(view: View, effects: PermitEffects) {
    this.#view = view
    const send = (to: string, message: PermitMessage) => {
      if (to === this.#view.self) this.#ownMessages.push(message)
      else effects.send(to, message)
    }
    const onVerdict = ({ id }: Claim, verdict: Verdict, isFromShare = false) => {
      if (verdict !== 'granted') this.#claims.delete(id)
      effects.onVerdict(id, verdict, isFromShare)
    }
    this.#local = new Ledger({ limitsOf: (claim) => claim, onVerdict })
    this.#holder = new PermitHolder(view, { send, onVerdict })
    this.#owner = new PermitOwner(view, send)
  }

  /** Keys for which this node keeps permits or a queue. */
  get keyCount(): number {
    return this.#local.keyCount + this.#owner.keyCount
  }

  /** False while a session is missing. Only then does `tick` have work. */
  get isSettled(): boolean {
    return this.#holder.isSettled && this.#owner.isSettled
  }

  /** True while this node decides about a key for which other members can hold permits, or take a share. */
  get dependsOnOthers(): boolean {
    return this.#owner.keyCount > 0 && this.#view.members.length > 1
  }

  get others(): string[] {
    return this.#view.members.filter((name) => name !== this.#view.self)
  }

  /** @param id  higher than all before */
  claim(id: number, { key, conn, burst, policy, isHeld = false }: Omit<ClaimAsk, 'waitMs'>): void {
    const claim = { id, key, conn, burst, isHeld, isLate: false, isLocal: policy === 'local' }
    this.#claims.set(id, claim)
    this.#pass(id, 'add')
  }

  /** Ends the wait of a claim in its queue. The verdict follows. */
  expire(id: number): void {
    this.#pass(id, 'expire')
  }

  /** Gives a permit back, or withdraws a claim. */
  release(id: number): void {
    this.#pass(id, 'remove')
    this.#claims.delete(id)
  }

  setView(view: View): void {
    if (view.id === this.#view.id && view.self === this.#view.self) return
    this.#view = view
    this.#holder.setView(view)
    this.#owner.setView(view)
    this.#deliverOwn()
  }

  /** Begins new sessions with a node, after its connection has changed or a call has failed. */
  reset(member: string): void {
    this.#holder.reset(member)
    this.#owner.reset(member)
  }

  receive(from: string, message: PermitMessage): void {
    this.#dispatch(from, message)
    this.#deliverOwn()
  }

  tick(now: number, isConnected: (member: string) => boolean): void {
    this.#holder.tick(now, isConnected)
    this.#owner.tick(now, isConnected)
    this.#deliverOwn()
  }

  #pass(id: number, act: 'add' | 'expire' | 'remove'): void {
    const claim = this.#claims.get(id)
    if (!claim) return
    const keeper = claim.isLocal ? this.#local : this.#holder
    keeper[act](claim)
    this.#deliverOwn()
  }

  #dispatch(from: string, message: PermitMessage): void {
    if (message.kind === 'ask' || message.kind === 'verdict') this.#holder.receive(from, message)
    else this.#owner.receive(from, message)
  }

  #deliverOwn(): void {
    // The loop also visits the messages that it causes.
    for (const message of this.#ownMessages) this.#dispatch(this.#view.self, message)
    this.#ownMessages = []
  }
}
