// The simulation's oracle. It records every committed write, observes every node from the outside, and
// reports as soon as an invariant ("claim") is violated. README.md lists the invariants, such as C1 to C9. A
// node's `life` is the generation of its registration.

import type { LogWatcher } from '../../src/admin/server/log-view.ts'
import type { Row } from '../../src/base/json.ts'
import type { Position, Stamp } from '../../src/base/stamp.ts'
import type { DeliveryReport } from '../../src/cluster/delivery/acknowledgements.ts'
import type { SavedRegistration } from '../../src/cluster/delivery/receipts.ts'
import { isDataPlane } from '../../src/cluster/membership/member.ts'
import { sponsoredGeneration } from '../../src/cluster/membership/registry.ts'
import type { RegistrationRef } from '../../src/datastore/postgres/database.ts'
import type { WriteResult } from '../../src/datastore/rows/store.ts'
import { watchCopy } from './copy-oracle.ts'
import { CountOracle } from './count-oracle.ts'
import type { State } from './datastore.ts'
import { copyOf, keysOf } from './forms.ts'
import { ticket } from './hybrid.ts'
import { LagOracle } from './lag-oracle.ts'
import type { SimulatedNode } from './node.ts'
import { RegistrationOracle } from './registration-oracle.ts'
import type { SimulatedRequest } from './request.ts'
import { RestartOracle } from './restart-oracle.ts'
import { RestoreOracle } from './restore-oracle.ts'
import { keysOfGatewayRow, needsPlugin } from './routes.ts'
import { SponsorOracle } from './sponsor-oracle.ts'
import { rowsOf, type Tables } from './tables.ts'
import { hasTarget, upstreamIdOf } from './targets.ts'
import { expectedResultAt, isAtOrAfter, keysFor, valueAt } from './truth.ts'
import type { World } from './world.ts'

type PlacedChange = Parameters<LogWatcher['apply']>[0][number]

export type Claim =
  | 'C1'
  | 'C2'
  | 'C3'
  | 'C4'
  | 'C5'
  | 'C6'
  | 'C7'
  | 'C8'
  | 'C9'
  | 'targets'
  | 'refuse'
  | 'lease'
  | 'copy'
  | 'whole'
  | 'kept'
  | 'start'
  | 'once'
  | 'order'
  | 'counted'
  | 'current'
  | 'remembered'
  | 'sponsored'
  | 'closed'
  | 'spread'
  | 'health'

export interface Violation {
  readonly claim: Claim
  readonly what: string
  readonly atMs: number
}

/** The observed history of one process. */
interface Record {
  /** The states that the process has applied, in order. */
  readonly states: State[]
  /** The names and generations that the process has held, and from when to when. */
  readonly lives: { readonly name: string; readonly life: Position; readonly fromMs: number; toMs: number }[]
  /** The last join that requires the process to revalidate its cache, and when it applied that join. */
  joined: { readonly state: State; readonly dueMs: number } | undefined
  /** The generation of the registration that completed its start. Undefined before that. */
  startLife?: Position
  /** The datastore's state when the process last read each key, or the table of APIs. */
  readonly reads: Map<string, State>
  /** The cached value of a key when it was last read. */
  readonly heldAtRead: Map<string, unknown>
  /**
   * How many full reloads the process has begun, and how many it has finished. In between, it responds from
   * the data that it is about to drop.
   */
  loads: number
  /** Why it began its last full reload. */
  loadReason?: unknown
  /** True if it has fetched the copy of a control plane, which it then loads like its own. */
  hasTransferred?: boolean
  lastJump?: { readonly from: State | undefined; readonly atMs: number }
  /**
   * True if the process has detected a lost history and has not registered since, so its generation has
   * ended.
   */
  isOutlived: boolean
  /** Since when the process receives notifications. Undefined if it does not. */
  listensSinceMs: number | undefined
  /** When it last read the log. */
  pulledAtMs: number
}

/**
 * Without faults, a change has reached all nodes after this time: notified, pulled and applied, page by page.
 */
const spreadMs = 900
/** As soon as a node listens again, it fetches the events that it has missed. */
const catchUpMs = 200
/** A node that has detected the end of its generation has registered again after this time. */
const renewalMs = 900
/**
 * The time for revalidation after a join. Joins that arrive together cause one purge, and then the router is
 * reloaded.
 */
const proofMs = 1100
/** Above eight members, a node first waits for further joins, and then for its turn. */
const batchMs = (members: number) => (members > 8 ? 10_000 + 100 * members : 0)
const reloadMs = 3000
/** Nodes that can reach each other have connected after this time. */
const calmMs = 3000
/**
 * As src/proxy/pipeline/request-resolver.ts does: a request that runs into another change at each attempt is
 * abandoned.
 */
const attemptsMax = 5
/** As in src/proxy/balancing/health-monitor.ts. */
const lingerMs = 100
/** The tolerated difference between the clocks of different machines. */
const clockSlackMs = 3

export class Oracle {
  violation: Violation | undefined
  readonly restarts: RestartOracle
  readonly restores: RestoreOracle
  readonly #lags: LagOracle
  readonly sponsors: SponsorOracle
  readonly #counts: CountOracle
  readonly #remembered: RegistrationOracle
  readonly #world: World
  readonly #records = new Map<SimulatedNode, Record>()
  /**
   * The newest write that was reported as complete, and when. Only used if all nodes have `on_stale: refuse`.
   */
  #complete: { readonly state: State; readonly atMs: number } | undefined
  /**
   * For the requests that each worker has served: the number of states that its node had applied, and the
   * number of reloads.
   */
  readonly #answerable = new WeakMap<
    object,
    Map<string, { readonly states: number; readonly loads: number; readonly atMs: number }>
  >()
  /** The registrations of starts that have kept their copy, each with its host. */
  readonly #keptLives = new Set<string>()
  /** The state that each node's last registration created. */
  readonly #registrations = new WeakMap<SimulatedNode, State | undefined>()
  #historiesLost = 0

  constructor(world: World) {
    this.#world = world
    this.restarts = new RestartOracle(world)
    this.restores = new RestoreOracle(world)
    this.#lags = new LagOracle(world)
    this.sponsors = new SponsorOracle(world)
    this.#counts = new CountOracle(world)
    this.#remembered = new RegistrationOracle(world)
    world.datastore.watchers.add((state) => this.#committed(state))
  }

  fail(claim: Claim, what: string): undefined {
    if (this.violation) return
    this.violation = { claim, what, atMs: this.#world.scheduler.now }
    this.#world.trace.say('ORACLE', `${claim} does not hold: ${what}`)
    this.#world.scheduler.halt()
  }

  /** Called when the datastore has lost writes. The guarantees about those writes no longer apply. */
  forgetWrites(): void {
    this.#historiesLost++
    this.#remembered.onLoss()
    this.#complete = undefined
  }

  get hasLostWrites(): boolean {
    return this.#historiesLost > 0
  }

  watch(node: SimulatedNode): void {
    this.restores.onStart(node)
    this.#counts.watch(node)
    this.#remembered.watch(node)
    const record: Record = {
      states: [],
      lives: [],
      joined: undefined,
      reads: new Map(),
      heldAtRead: new Map(),
      loads: 0,
      isOutlived: false,
      listensSinceMs: undefined,
      pulledAtMs: Number.NEGATIVE_INFINITY,
    }
    this.#records.set(node, record)
    // The catalog is notified before any other subscriber.
    const { catalog, cluster } = node.agent
    const apply = catalog.apply.bind(catalog)
    catalog.apply = (events) => {
      const state = this.#world.datastore.state(events.at(-1)?.digest ?? '')
      const newer = state ? this.#heldNewer(node, record, state) : []
      const changes = apply(events)
      for (const held of newer) this.#checkNotOlder(node, held, state as State)
      return changes
    }
    const resume = cluster.registration.resume.bind(cluster.registration)
    cluster.registration.resume = (resources, saved) => {
      this.#resumes(node, saved)
      return resume(resources, saved)
    }
    node.agent.events.watch({
      apply: (changes) => this.#applied(node, record, changes),
      onGap: () => this.#jumped(node, record),
    })
  }

  /** Called when the node has registered, or has reported a new registration with its reason. */
  registered(node: SimulatedNode, name: string, life: Position, why?: string): void {
    const { lives } = this.#recordOf(node)
    if (why === 'taken' && lives.at(-1)?.name === name) {
      this.fail('C5', `${node.label} found its name taken, and took it back`)
    }
    const now = this.#world.scheduler.now
    const last = lives.at(-1)
    if (last) last.toMs = now
    this.#registrations.set(node, this.#world.datastore.stateAt(life))
    this.#recordOf(node).isOutlived = false
    lives.push({ name, life, fromMs: now, toMs: Number.POSITIVE_INFINITY })
  }

  /** Called when the node has registered for its start, immediately or after it had resumed a generation. */
  started(node: SimulatedNode, life: Position): void {
    const record = this.#recordOf(node)
    if (record.loads === 0) this.restores.checkFullStart(node)
    else this.#keptLives.add(`${node.host} ${life}`)
    record.startLife = life
  }

  /** The node resumes the generation of an earlier process, which must have run on the same machine. */
  #resumes(node: SimulatedNode, { name, life }: SavedRegistration): undefined {
    // Its name is new, so no registration of its own has ended this generation.
    if (life === sponsoredGeneration) return void this.registered(node, name, life)
    const wasHere = [...this.#records].some(
      ([{ host }, { lives }]) =>
        host === node.host && lives.some((one) => one.name === name && one.life === life),
    )
    if (!wasHere) this.fail('lease', `${node.label} resumes the life ${life}, which began on another machine`)
    this.restores.checkResumed(node)
    this.registered(node, name, life)
  }

  onTransfer(node: SimulatedNode): void {
    this.#recordOf(node).hasTransferred = true
    this.restores.onTransfer(node)
  }

  /** Called when the node drops all its data for a full reload. */
  forgets(node: SimulatedNode, reason: unknown): void {
    const record = this.#recordOf(node)
    record.loads++
    record.loadReason = reason
    // The node may detect the loss late, if it was notified of the lost events but had not applied them yet.
    if (reason === 'other-history' && this.#historiesLost > 0) record.isOutlived = true
    // In another history, a later registration can have a lower position.
    if (reason === 'other-history' && record.lives.length > 0) record.startLife = 0
  }

  /** Called when the datastore has executed a read of the node. */
  readBy(node: SimulatedNode, key: string, state: State): void {
    const { reads, heldAtRead } = this.#recordOf(node)
    heldAtRead.set(key, node.agent.catalog.read(key))
    const before = reads.get(key)
    // A read from a lagging replica does not replace a newer recorded state.
    if (!before || state.position > before.position || !isAtOrAfter(before, state)) reads.set(key, state)
  }

  listens(node: SimulatedNode, isListening: boolean): void {
    const { scheduler, datastore } = this.#world
    const { now } = scheduler
    this.#recordOf(node).listensSinceMs = isListening ? now : undefined
    if (!isListening) return
    // A full reload takes longer than a read of the log. The limit that began with the commit covers it.
    const { loads } = this.#recordOf(node)
    const hasReloaded = () => this.#recordOf(node).loads > loads
    this.#expect(datastore.head, catchUpMs, [node], (one) => this.#hears(one, now) && !hasReloaded())
    scheduler.after(catchUpMs, () => {
      if (!this.#hears(node, now) || this.#recordOf(node).pulledAtMs >= now) return
      this.fail('spread', `${node.label} listens again, and has not asked for what it did not hear`)
    })
  }

  /** Called when the node reads the log. */
  pulls(node: SimulatedNode): void {
    this.#recordOf(node).pulledAtMs = this.#world.scheduler.now
  }

  /**
   * Called when a heartbeat has returned. If another generation holds the node's name, the node must register
   * again.
   */
  beat(node: SimulatedNode, life: Position, standing: Position | undefined): void {
    const record = this.#recordOf(node)
    const [current, histories] = [record.lives.at(-1), this.#historiesLost]
    if (current?.life !== life || standing === undefined || standing === life) return
    this.#world.scheduler.after(renewalMs, () => {
      if (histories !== this.#historiesLost || record.lives.at(-1) !== current || !node.serves()) return
      if (node.isLeaving || this.#world.isDisturbed(node.host)) return
      this.fail('C5', `${node.label} goes on in its life ${life}, and the one under its name is ${standing}`)
    })
  }

  /**
   * Called after a failover to a server that sends no notifications. `calm` is the call by which that server
   * announces itself.
   */
  failedOver(calm: () => void): void {
    const { datastore, nodes } = this.#world
    this.#expect(datastore.head, this.#foundMs, nodes, ({ host }) => !this.#world.isDisturbed(host, calm))
  }

  begunToServe(node: SimulatedNode): void {
    const { states, lives, startLife } = this.#recordOf(node)
    const state = states.at(-1) as State
    const { position } = state
    const { name, life } = lives.at(-1) ?? { name: '', life: 0 }
    this.restarts.checkAcknowledged(node, state)
    // A node loads from its copy also if it reaches the datastore.
    const hasRead = hasLoadedFromDatastore(this.#recordOf(node))
    const isResumed = !hasRead && node.agent.copyState.resumedMs !== undefined
    if (!hasRead && !isResumed && !node.dataPlane && lives.length === 1)
      this.fail('C6', `${node.label} serves APIs that it has not compared with the datastore`)
    if (life === sponsoredGeneration) this.sponsors.checkStart(node, name, state)
    else if (isResumed) this.restarts.checkResumed(node, name, life, state)
    // Such a node needs no lease, and so may lack any write that it has not acknowledged. A node that has
    // lost the datastore after its registration has the lease of its last run, which is checked above.
    // That lease passes to its next run, until the node has acknowledged a change.
    const hasCarriedLease = startLife || this.#keptLives.has(`${node.host} ${life}`)
    if (isResumed && (node.dataPlane || hasCarriedLease || node.settings.copy?.start === 'always')) return
    // A node whose registration was lost before it serves behaves like one that loses it afterwards: it
    // registers again, and catches up. Its new registration can have the position of the lost one.
    const isKept = this.#registrations.get(node) === this.#world.datastore.stateAt(life)
    const isFirst = lives.length === 1 && isKept && this.#world.datastore.nodes.get(name)?.life === life
    if (isFirst && position < life)
      this.fail('C2', `${node.label} serves at ${position}, registered at ${life}`)
  }

  /** Called when the node acknowledges to a writer that it has applied `stamp`. */
  acknowledged(node: SimulatedNode, { digest }: Stamp): void {
    const state = this.#world.datastore.state(digest)
    const applied = this.#recordOf(node).states.at(-1)
    // It may have moved to another history while the acknowledgement waited for the disk.
    if (state && applied && isAtOrAfter(applied, state)) this.restarts.onAcknowledged(node, state)
  }

  /** Called when a request is sent. Returns the function to call with its response. */
  asked(node: SimulatedNode, worker: object, question: SimulatedRequest): (answer: string) => undefined {
    const record = this.#recordOf(node)
    const from = record.states.length - 1
    const { scheduler } = this.#world
    const startMs = scheduler.now
    const complete = this.#complete
    const hasHadCopy = watchCopy(this.#world, node)
    const { missingPlugin, agent } = node
    const wasExcluded = agent.cluster.registration.excluded !== undefined
    const isClosedAt = ({ tables }: State) => missingPlugin && needsPlugin(tables, question, missingPlugin)
    return (answer) => {
      const what = () => `${node.label} answered ${question.path} with ${question.key}: ${answer}`
      const states = record.states.slice(from)
      // If an entry was evicted meanwhile, the node can no longer determine how the looked-up value has
      // changed.
      const hasChangedTooOften = states.length > attemptsMax
      // The invariant `health` checks that an exclusion has a cause, and C4 that it ends.
      if (answer === '503' && (wasExcluded || agent.cluster.registration.excluded))
        return void this.#world.marks.note('request: refused by a node that cannot register')
      if (answer === '503' && states.some(isClosedAt))
        return void this.#world.marks.note('request: refused for a missing plugin')
      if (answer === '503')
        return hasChangedTooOften
          ? undefined
          : this.#unanswered(node, worker, question, startMs, hasHadCopy(), what)
      if (states.every(isClosedAt)) return this.fail('closed', `${what()}; and it lacks ${missingPlugin}`)
      this.#counts.checkServed(node, record.lives.at(-1)?.life, startMs)
      if (states.length > 1) this.#world.marks.note('request: met several positions')
      if ((question.minPosition ?? 0) > (states[0]?.position ?? 0)) {
        this.#world.marks.note('request: waited for a position')
      }
      // The upstream was deleted after the request had found it.
      if (answer === '502' && states.some((state) => expectedResultAt(state, question) === '404')) return
      const fitting = states.filter(
        (state) => expectedResultAt(state, question) === answer && !isClosedAt(state),
      )
      if (fitting.length === 0) {
        const wanted = states.map((state) => `${expectedResultAt(state, question)} at ${state.position}`)
        return this.fail(states.length > 1 ? 'C8' : 'C2', `${what()}; right would be ${wanted.join(' or ')}`)
      }
      this.#checkMinimum(question, fitting, what)
      this.#checkRefusal(complete, startMs, fitting, what)
      this.#checkPurge(node, record, question, states, startMs, what)
      if (states.length === 1) this.#remember(worker, question, record)
    }
  }

  /** Called when the first byte of a request is sent to a target. */
  sentTo(node: SimulatedNode, target: string): undefined {
    const { marks, scheduler } = this.#world
    marks.note('request: to a target')
    const applied = this.#recordOf(node).states.at(-1)
    const what = `${node.label} sends a request to ${target}`
    if (applied && this.#lingers(node, applied, target)) return
    if (!applied || !hasTarget(applied.tables, target))
      return this.fail('targets', `${what}, which is none at ${applied?.position}`)
    const complete = this.#complete
    if (!complete || scheduler.now < complete.atMs + clockSlackMs) return
    if (!this.#isRemovedSince(complete.state, target)) return
    const agoMs = scheduler.now - complete.atMs
    this.fail('targets', `${what}; ${complete.state.position}, without it, was complete ${agoMs} ms before`)
  }

  /**
   * A removed upstream serves the requests that were matched before it for a moment. Only a lost history
   * removes it here.
   */
  #lingers(node: SimulatedNode, applied: State, target: string): boolean {
    const { lastJump } = this.#recordOf(node)
    if (!lastJump?.from || !hasTarget(lastJump.from.tables, target)) return false
    if (upstreamIdOf(applied.tables) === upstreamIdOf(lastJump.from.tables)) return false
    return (
      this.#world.scheduler.now < Math.max(lastJump.atMs, node.process.resumedAtMs) + lingerMs + clockSlackMs
    )
  }

  /** Returns true if no state from this one on has the target. */
  #isRemovedSince(state: State, target: string): boolean {
    for (let later: State | undefined = this.#world.datastore.head; later; later = later.before) {
      if (hasTarget(later.tables, target)) return false
      if (later === state) return true
    }
    return false
  }

  /**
   * Servers stop as soon as the write that removes them is complete: these nodes must not wait for their
   * responses.
   */
  #checkOpenRequests(state: State, recipients: WriteResult['nodes'], what: string): void {
    for (const node of this.#world.nodes) {
      const held = this.#recordOf(node).lives.at(-1)
      const isRecipient = recipients.some(
        ({ name, life, lapsesMs }) => lapsesMs === null && name === held?.name && life === held.life,
      )
      if (!isRecipient) continue
      for (const { target, isShort } of node.openRequests) {
        const isRemoved = state.before && hasTarget(state.before.tables, target)
        if (isShort && isRemoved && this.#isRemovedSince(state, target))
          this.fail('targets', `${what}; ${node.label} has a request at ${target}, which was removed`)
      }
    }
  }

  /** Checks the Admin API's response to a write. */
  answered(
    node: SimulatedNode,
    { stamp, nodes: found }: WriteResult,
    delivered: DeliveryReport,
    waitMs: number,
  ): undefined {
    const state = this.#world.datastore.state(stamp.digest)
    const { applied, of, lagging } = delivered
    const { marks } = this.#world
    marks.note(
      applied === of ? 'write: complete' : waitMs > 0 ? 'write: incomplete' : 'write: not waited for',
    )
    const what = `${node.label} said ${applied}/${of} of ${stamp.position}, lagging ${lagging.join() || 'nobody'}`
    if (!state || state.position !== stamp.position) return this.fail('C9', `${what}; there is no such write`)
    if (applied === 0 && lagging.length === 0) {
      marks.note('write: not even applied here')
      return
    }
    const nodes = [...found, ...this.#doubted(node, state, found, delivered)]
    this.#remembered.checkWrite(
      node,
      state,
      nodes.map(({ name }) => name),
      what,
    )
    if (!this.#isLost(state)) this.sponsors.checkWrite(state, nodes, lagging, what)
    const leftOut = [...state.registered].find(
      ([name, life]) =>
        this.#isThere({ name, life }) && !nodes.some((due) => due.name === name && due.life === life),
    )
    if (leftOut) return this.fail('C9', `${what}; ${leftOut[0]} was registered, and need not know`)
    const names = nodes.map(({ name }) => name)
    if (lagging.some((name) => !names.includes(name)))
      return this.fail('C9', `${what}; not all of these were to know`)
    if (applied !== of - lagging.length) return this.fail('C9', `${what}; the sum is wrong`)
    const lapsed = nodes.filter(({ lapsesMs }) => lapsesMs !== null)
    const absent = nodes.filter((due) => due.expired && !this.#isThere(due)).length
    if (of > nodes.length || of < nodes.length - lapsed.length - absent) {
      return this.fail('C9', `${what}; ${nodes.length} were to know`)
    }
    if (of < nodes.length - absent) {
      marks.note('write: somebody forced out need not know any more')
      const leastMs = lapsed.map(({ lapsesMs }) => lapsesMs as number).sort((a, b) => a - b)
      const [elapsedMs, dueMs] = [
        this.#world.scheduler.now - state.at,
        leastMs[nodes.length - absent - of - 1] as number,
      ]
      if (elapsedMs < dueMs - clockSlackMs) {
        return this.fail('C9', `${what}; somebody is left out after ${elapsedMs} ms, not ${dueMs}`)
      }
    }
    // A node that has lost its directory leaves a row that no process acknowledges for until it expires. No
    // process acknowledges for an ended generation either, whichever node has the name now.
    const isMissing = (one: SimulatedNode) => {
      // A node that waits for a lost response has not received its next one yet.
      if (this.#world.isDisturbed(one.host)) return false
      const held = this.#recordOf(one).lives.at(-1)
      const isHeld = ({ name, life }: RegistrationRef) => name === held?.name && life === held.life
      return nodes.some((due) => isHeld(due) && lagging.includes(due.name))
    }
    for (const { name, life, lapsesMs, expired } of nodes) {
      if (lagging.includes(name) || ((lapsesMs !== null || expired) && of < nodes.length)) continue
      if (!this.#has(name, life, state))
        return this.fail('C9', `${what}; ${name} in its life ${life} has not got it`)
    }
    if (names.includes(node.name) && !lagging.includes(node.name)) this.acknowledged(node, stamp)
    if (applied === of && waitMs > 0) this.#checkOpenRequests(state, nodes, what)
    if (applied === of) this.#completed(state)
    else if (waitMs > 1000 && this.isCalm() && !this.#isLost(state) && this.#world.nodes.some(isMissing))
      this.fail('C9', `${what}; and nothing was wrong`)
  }

  /** Returns the nodes that a response counts without a row, since a failover may have lost their rows. */
  #doubted(
    node: SimulatedNode,
    state: State,
    found: WriteResult['nodes'],
    { of, lagging }: DeliveryReport,
  ): RegistrationRef[] {
    const isDoubted = (name: string) =>
      this.#remembered.mayDoubt(node, name) && !found.some((due) => due.name === name)
    const named = lagging.filter(isDoubted).map((name) => ({ name, life: -1 }))
    const acknowledged = [...this.#records.values()]
      .flatMap(({ lives }) => lives)
      .filter(({ name, life }) => isDoubted(name) && !lagging.includes(name) && this.#has(name, life, state))
      // A node may have had the write in two generations, and counts once.
      .filter(({ name }, index, all) => all.findIndex((one) => one.name === name) === index)
      .slice(0, Math.max(0, of - found.length - named.length))
    return [...named, ...acknowledged].map(({ name, life }) => ({
      name,
      life,
      lapsesMs: null,
      expired: false,
    }))
  }

  /** Called when a data plane responds that it has issued a ticket. */
  issued(node: SimulatedNode, serial: string): void {
    const hasIt = ({ tables }: State) => rowsOf(tables, ticket.name, { serial }).length > 0
    if (this.#world.isDisturbed(node.host) || this.#recordOf(node).states.some(hasIt)) return
    this.fail('once', `${node.label} has issued the ticket ${serial}, and has not applied it`)
  }

  /** Returns true if a node serves in this generation, and could acknowledge. */
  #isThere({ name, life }: { readonly name: string; readonly life: Position }): boolean {
    return this.#world.nodes.some((node) => {
      const held = this.#recordOf(node).lives.at(-1)
      const isHeld = held?.name === name && held.life === life
      return isHeld && node.serves() && !node.isLeaving && !this.#world.isDisturbed(node.host)
    })
  }

  /**
   * Returns true if no fault is active and all nodes are registered, for long enough that all have connected.
   */
  isCalm(): boolean {
    const { nodes, datastore, scheduler } = this.#world
    const isAtHome = (node: SimulatedNode) => {
      const { name, life, fromMs } = this.#recordOf(node).lives.at(-1) ?? { name: '', life: 0, fromMs: 0 }
      if (this.#recordOf(node).isOutlived) return false
      const row = datastore.nodes.get(name)
      // A forced-out node still has a row, and detects its removal at the latest with its next heartbeat.
      return row?.life === life && row.status !== 'left' && scheduler.now - fromMs > calmMs
    }
    return this.#world.isCalm(calmMs) && nodes.every(isAtHome)
  }

  refused(code: string): void {
    if (this.#world.isCalm(8000) && !['already-exists', 'does-not-exist'].includes(code)) {
      this.fail('C9', `a write failed (${code}), and nothing was wrong`)
    }
  }

  /** Runs the checks for the time when all faults have ended and the cluster has settled. */
  settled(): void {
    const { datastore, nodes, trace } = this.#world
    const { head } = datastore
    for (const node of nodes) {
      if (!node.serves() || node.agent.cluster.registration.excluded)
        this.fail('C4', `${node.label} does not serve`)
      const { position, digest } = node.applied
      if (digest !== head.digest)
        this.fail('C4', `${node.label} is at ${position}, the log at ${head.position}`)
      for (const key of this.#cacheKeys(head)) this.#checkEntry(node, head, key, 'C4')
    }
    trace.say('world', 'has settled', { head: head.position })
  }

  /**
   * Describes a violation of C5. Returns undefined if all membership views agree with each other and with
   * reality.
   */
  disagreement(): string | undefined {
    const { nodes } = this.#world
    const names = nodes.map((node) => node.name).sort()
    const viewers = nodes.filter(({ dataPlane }) => !dataPlane)
    const views = viewers.map((node) =>
      node.agent.cluster
        .members()
        .filter(({ status }) => status !== 'left')
        .sort((a, b) => (a.name < b.name ? -1 : 1)),
    )
    for (const [i, view] of views.entries()) {
      const alive = view.filter(({ status }) => status === 'alive').map(({ name }) => name)
      if (alive.join() !== names.join()) {
        const shown = view.map(({ name, status }) => `${name} ${status}`)
        return `to ${viewers[i]?.label}: ${shown.join(', ')}; there are ${names.join(', ')}`
      }
    }
    const texts = views.map((view) =>
      view
        .filter(({ status }) => status === 'alive')
        .map(({ name, life }) => `${name} ${life}`)
        .join(),
    )
    return texts.every((text) => text === texts[0]) ? undefined : `views differ: ${texts.join(' and ')}`
  }

  #recordOf(node: SimulatedNode): Record {
    return this.#records.get(node) as Record
  }

  #isLost(state: State): boolean {
    return !isAtOrAfter(this.#world.datastore.head, state)
  }

  #committed(state: State): void {
    const { nodes } = this.#world
    const serials = rowsOf(state.tables, ticket.name).map(({ serial }) => serial)
    if (new Set(serials).size < serials.length) this.fail('once', `a ticket is stored twice: ${serials}`)
    const hears = (node: SimulatedNode) => this.#hears(node, state.at)
    this.#expect(state, spreadMs, nodes.filter(hears), hears)
    const others = nodes.filter((node) => node.serves() && !hears(node))
    this.#expect(state, this.#foundMs, others, ({ host }) => !this.#world.isDisturbed(host))
  }

  /** The time in which a node finds a change by polling, without any notification. */
  get #foundMs(): number {
    return this.#world.plan.settings.heartbeatIntervalMs + spreadMs
  }

  /**
   * Expects these nodes to reach a state within the time limit, if `can` then confirms that nothing has
   * prevented it.
   */
  #expect(
    state: State,
    forMs: number,
    nodes: readonly SimulatedNode[],
    can: (node: SimulatedNode) => boolean,
  ): void {
    const histories = this.#historiesLost
    // The head of a dropped or half-restored datastore is out of the nodes' reach.
    if (nodes.length === 0 || this.#world.datastore.condition !== 'whole') return
    this.#world.scheduler.after(forMs, () => {
      if (histories !== this.#historiesLost) return
      for (const node of nodes) {
        if (!node.serves() || !can(node)) continue
        const last = this.#recordOf(node).states.at(-1)
        if (!last || isAtOrAfter(last, state)) continue
        this.fail('spread', `${node.label} is at ${last.position} ${forMs} ms after ${state.position}`)
      }
    })
  }

  /**
   * Returns true if nothing keeps the node from being notified of what happened at a time, and nothing has
   * for a while.
   */
  #hears(node: SimulatedNode, atMs: number): boolean {
    const listensSinceMs = node.dataPlane ? node.servesSinceMs : this.#recordOf(node).listensSinceMs
    return (
      node.serves() &&
      listensSinceMs !== undefined &&
      listensSinceMs <= atMs &&
      !this.#world.isDisturbed(node.host)
    )
  }

  #applied(node: SimulatedNode, record: Record, changes: readonly PlacedChange[]): undefined {
    const [first, last] = [changes[0] as PlacedChange, changes.at(-1) as PlacedChange]
    const before = record.states.at(-1)
    const state = this.#world.datastore.state(last.digest)
    const what = `${node.label} applied ${first.position} to ${last.position} after ${before?.position}`
    if (!state || state.position !== last.position) return this.fail('C1', `${what}, which the log never had`)
    if (state.before !== before || first.position !== state.first)
      return this.fail('C1', `${what}: out of order`)
    record.states.push(state)
    this.#remembered.onApplied(node, state)
    this.#world.trace.say(node.label, `has applied ${state.position}`)
    if (changes.some((change) => this.#asksForProof(node, change))) this.#noteJoin(node, record, state)
    for (const key of this.#touched(state)) this.#checkEntry(node, state, key, 'C3')
  }

  #jumped(node: SimulatedNode, record: Record): undefined {
    const { position, digest } = node.applied
    const state = this.#world.datastore.state(digest)
    if (!state || state.position !== position) {
      return this.fail('C1', `${node.label} jumped to ${position}, which the log never had`)
    }
    this.restores.checkLoad(node, record.states.at(-1), state)
    const isSnapshot = record.loadReason === 'snapshot'
    if (isSnapshot) this.#lags.checkSnapshot(node, record.states.at(-1) as State, state)
    if (record.loadReason === 'other-history' || record.loadReason === 'pruned')
      this.#remembered.onOtherHistory(node, state)
    record.lastJump = { from: record.states.at(-1), atMs: this.#world.scheduler.now }
    record.states.push(state)
    record.loads++
    // The node has dropped everything, and reloads it in any case.
    record.joined = undefined
    if (record.hasTransferred || hasLoadedFromDatastore(record)) this.restarts.onLoaded(node, state)
    if (node.servesSinceMs !== undefined) this.restarts.checkAcknowledged(node, state)
    this.#world.trace.say(node.label, `has loaded everything at ${position}`)
  }

  #asksForProof(node: SimulatedNode, { entity, position, old, new: row }: PlacedChange): boolean {
    if (entity !== 'nodes' || row?.status !== 'alive') return false
    if (row.name !== node.name && (node.dataPlane || isDataPlane(String(row.name)))) return false
    // A data plane that starts from its copy fetches only what it has missed.
    const { startLife, lives } = this.#recordOf(node)
    if (node.dataPlane && position <= (startLife ?? position)) return false
    // The node's own join covers those that it has missed while it was down.
    if (startLife === lives[0]?.life && position < (startLife ?? 0)) return false
    const isBack = old != null && old.status === 'alive' && old.life === row.life
    if (row.life !== null && !isBack) return false
    return node.settings.purgeOnJoin === 'all' || row.name === node.name
  }

  #noteJoin(node: SimulatedNode, record: Record, state: State): void {
    const { scheduler } = this.#world
    const waitMs =
      batchMs(node.agent.cluster.members().filter(({ status }) => status !== 'left').length) + proofMs
    const joined = { state, dueMs: scheduler.now + waitMs }
    record.joined = joined
    scheduler.after(waitMs + reloadMs, () => {
      if (!node.serves() || this.#world.isDisturbed(node.host) || record.joined !== joined) return
      if (!isReadSince(record, 'apis')) this.fail('C6', `${node.label} has not read its APIs anew`)
    })
  }

  #checkPurge(
    node: SimulatedNode,
    record: Record,
    question: SimulatedRequest,
    states: readonly State[],
    startMs: number,
    what: () => string,
  ): undefined {
    const { joined } = record
    const [state] = states
    if (states.length > 1 || !state || !joined || startMs < joined.dueMs) return
    if (this.#world.isDisturbed(node.host)) return
    for (const key of keysFor(state, question)) {
      if (isReadSince(record, key) || wasKnownAbsent(record, key)) continue
      if (node.directory.disk && isReadSince(record, copyOf(tableOf(key)))) continue
      // A large table is checked later, and the key filter is rebuilt after that.
      if (wasLarge(node, record, valueAt(state, key) === null ? undefined : tableOf(key))) continue
      return this.fail(
        'C6',
        `${what()}; ${key} was not read again since the join at ${joined.state.position}`,
      )
    }
  }

  #checkMinimum({ minPosition = 0 }: SimulatedRequest, fitting: readonly State[], what: () => string): void {
    if (fitting.every(({ position }) => position < minPosition)) {
      this.fail('C2', `${what()}; it was to be ${minPosition} or later`)
    }
  }

  #checkRefusal(
    complete: { readonly state: State; readonly atMs: number } | undefined,
    startMs: number,
    fitting: readonly State[],
    what: () => string,
  ): void {
    if (!complete || complete !== this.#complete || startMs < complete.atMs + clockSlackMs) return
    if (fitting.some((state) => isAtOrAfter(state, complete.state))) return
    this.fail(
      'refuse',
      `${what()}; ${complete.state.position} was complete ${startMs - complete.atMs} ms before`,
    )
  }

  #completed(state: State): void {
    const { scheduler, plan } = this.#world
    // The response may come when the datastore has lost the write.
    if (this.#isLost(state)) return
    this.restarts.onComplete(state)
    if (plan.settings.onStale !== 'refuse') return
    if (this.#complete && this.#complete.state.position > state.position) return
    this.#complete = { state, atMs: scheduler.now }
  }

  #remember(worker: object, { text }: SimulatedRequest, { states, loads }: Record): void {
    let answerable = this.#answerable.get(worker)
    if (!answerable) {
      answerable = new Map()
      this.#answerable.set(worker, answerable)
    }
    answerable.set(text, { states: states.length, loads, atMs: this.#world.scheduler.now })
  }

  #unanswered(
    node: SimulatedNode,
    worker: object,
    question: SimulatedRequest,
    startMs: number,
    hasHadCopy: boolean,
    what: () => string,
  ): undefined {
    const record = this.#recordOf(node)
    const { marks, plan } = this.#world
    marks.note('request: 503')
    if (question.minPosition !== undefined || plan.settings.onStale === 'refuse') return
    if (this.#world.isCalm(12_000)) return this.fail('C7', `${what()}; and nothing was wrong`)
    // The worker may have died while it handled the request.
    if (!node.workers.some((one) => one === worker)) return
    if (hasHadCopy) return this.fail('C7', `${what()}; and its copy is complete`)
    if (node.hasEvicted()) return
    // The first fault purges caches. An entry that a worker has read from the copy then depends on the copy.
    const had = (fault: string) => marks.counts.has(`fault: ${fault}`)
    const wasRepaired = had('row deleted without an event')
    const losses = ['copy deleted', 'copy replaced', 'disk fails']
    if (wasRepaired && node.directory.disk && losses.some(had)) return
    const before = this.#answerable.get(worker)?.get(question.text)
    const state = record.states.at(-1)
    if (!before || !state || before.loads !== record.loads) return
    // The query may already have been sent to the datastore when an event delivered the value.
    if (before.atMs > startMs) return
    const touched = record.states.slice(before.states).flatMap((later) => [...this.#touched(later)])
    const keys = keysFor(state, question)
    const keysThen = keysFor(record.states[before.states - 1] as State, question)
    if (keys.join() !== keysThen.join() || keys.some((key) => touched.includes(key))) return
    // The key's absence came from the key filter, which is rebuilt after a join or a repair.
    if ((record.joined || wasRepaired) && keys.some((key) => valueAt(state, key) === null)) return
    this.fail('C7', `${what()}; it was answered before, and nothing of it has changed since`)
  }

  /**
   * C3: the node's cached value for a key matches its applied state, or a later state if it was read later.
   */
  #checkEntry(node: SimulatedNode, state: State, key: string, claim: Claim): void {
    const held = node.agent.catalog.read(key)
    if (held === undefined) return
    const text = JSON.stringify(held)
    // A read can be ahead, and so can the catalog within a page of events. Their history may be lost by now.
    const fits = (one: State) =>
      one.position >= state.position && isAtOrAfter(one, state) && JSON.stringify(valueAt(one, key)) === text
    if (fits(state) || this.#world.datastore.allStates().some(fits)) return
    this.fail(claim, `${node.label} holds ${text} under ${key} at ${state.position}`)
  }

  /**
   * Returns the cached read results that are newer than the state about to be applied, and that differ from
   * that state's values.
   */
  #heldNewer(
    node: SimulatedNode,
    { reads, heldAtRead }: Record,
    state: State,
  ): { key: string; text: string }[] {
    return [...this.#touched(state)].flatMap((key) => {
      const read = reads.get(key)
      if (!read || read === state || !isAtOrAfter(read, state)) return []
      const held = node.agent.catalog.read(key)
      // The read has not returned yet. The old entry equals its result if the value has changed back.
      if (held === heldAtRead.get(key)) return []
      const text = JSON.stringify(held)
      const isNewer =
        text === JSON.stringify(valueAt(read, key)) && text !== JSON.stringify(valueAt(state, key))
      return isNewer ? [{ key, text }] : []
    })
  }

  /** C3: an event that is older than the cached value either leaves it unchanged, or evicts it. */
  #checkNotOlder(node: SimulatedNode, { key, text }: { key: string; text: string }, state: State): void {
    const held = node.agent.catalog.read(key)
    if (held === undefined || JSON.stringify(held) === text) return
    this.fail(
      'C3',
      `${node.label} held ${text} under ${key}, and ${state.position}, which is older, made it ${held}`,
    )
  }

  #touched({ changes, tables }: State): Set<string> {
    const touched = new Set<string>()
    for (const { entity, old, new: row } of changes) {
      for (const image of [old, row]) {
        if (image === null) continue
        if (entity === 'plugins') for (const key of pluginKeys(image, tables)) touched.add(key)
        if (entity === 'consumers') touched.add(`consumers:${image.id}`)
        if (entity === 'keyauth_credentials') touched.add(`keyauth_credentials:${image.key}`)
        for (const key of keysOfGatewayRow(entity, image)) touched.add(key)
      }
    }
    return touched
  }

  #cacheKeys({ tables }: State): string[] {
    const ids = (entity: string) => [...(tables.get(entity)?.keys() ?? [])]
    const credentials = [...(tables.get('keyauth_credentials')?.values() ?? [])]
    return [
      ...ids('apis').map((id) => `plugins:${id}`),
      ...ids('consumers').flatMap((id) => [`consumers:${id}`, `consumer_plugins:${id}`]),
      ...credentials.map(({ key }) => `keyauth_credentials:${key}`),
      ...[...tables].flatMap(([entity, rows]) =>
        [...rows.values()].flatMap((row) => keysOfGatewayRow(entity, row)),
      ),
    ]
  }

  /** Returns true if a process that held this generation at or after the write has applied the write. */
  #has(name: string, life: Position, state: State): boolean {
    for (const { lives, states } of this.#records.values()) {
      if (!lives.some((one) => one.name === name && one.life === life && one.toMs >= state.at)) continue
      if (states.some((applied) => applied === state || isAtOrAfter(applied, state))) return true
    }
    return false
  }
}

/** Returns the cache keys of the lists that contain a plugin. */
function pluginKeys({ api_id, consumer_id }: Row, tables: Tables): string[] {
  if (consumer_id !== null) return [`consumer_plugins:${consumer_id}`]
  const apis = api_id === null ? [...(tables.get('apis')?.keys() ?? [])] : [api_id]
  return apis.map((id) => `plugins:${id}`)
}

/**
 * Returns true if the key's absence follows from the key filter, which was completely read since the join.
 * The log supplies any later change of the key.
 */
function wasKnownAbsent(record: Record, key: string): boolean {
  const { states, joined } = record
  if (!joined || !isReadSince(record, keysOf(tableOf(key)))) return false
  return states.slice(states.indexOf(joined.state)).some((state) => valueAt(state, key) === null)
}

function tableOf(key: string): string {
  const [family = ''] = key.split(':')
  return family === 'consumer_plugins' ? 'plugins' : family.replace(/^(gateway_\w+)_(id|key|consumer)$/, '$1')
}

function hasLoadedFromDatastore({ reads }: Record): boolean {
  return reads.has('apis')
}

/** True if this table, or any, has been a large one for the node's copy. */
function wasLarge({ directory, settings }: SimulatedNode, { states }: Record, table?: string): boolean {
  const rowsMax = (directory.disk && settings.copy?.smallRowsMax) ?? Number.POSITIVE_INFINITY
  return states.some(({ tables }) =>
    [...tables].some(([name, { size }]) => size > rowsMax && name === (table ?? name)),
  )
}

function isReadSince({ reads, joined }: Record, key: string): boolean {
  const read = reads.get(key)
  return joined === undefined || (read !== undefined && isAtOrAfter(read, joined.state))
}
