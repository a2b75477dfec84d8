// A whole simulated cluster in one process: its machines, network and datastore, the workload, the faults,
// and the oracle that checks the invariants. One plan always produces the same history.

import { Keyring } from '../../src/base/keyring.ts'
import type { LogFields, Logger } from '../../src/base/logs/logger.ts'
import { isDataPlane } from '../../src/cluster/membership/member.ts'
import { sealedColumnsOf } from '../../src/node/host/sealed-columns.ts'
import type { CopyState } from '../../src/reports/copy-state.ts'
import { askForEverything } from './ambush-steps.ts'
import { randomFor } from './chance.ts'
import { checkCommit } from './copy-oracle.ts'
import { Datastore, type State } from './datastore.ts'
import { Disk } from './disk.ts'
import { type FaultSpec, faultSpecs } from './faults.ts'
import { KeyFiles } from './key-files.ts'
import { SituationCounts } from './marks.ts'
import { Network } from './network.ts'
import { type Directory, plugins, SimulatedNode } from './node.ts'
import { Oracle, type Violation } from './oracle.ts'
import { hasPhantom } from './phantom-row.ts'
import { type Fault, hostOf, type Plan } from './plan.ts'
import type { SimulatedRequest } from './request.ts'
import { Scheduler } from './scheduler.ts'
import { Server } from './session.ts'
import { Trace, type TraceLevel } from './trace.ts'
import { Workload } from './workload.ts'

export interface Outcome {
  readonly violation: Violation | undefined
  readonly hash: string
  readonly lines: readonly string[]
  readonly marks: ReadonlyMap<string, number>
  /** The number of scheduler events, and the simulated milliseconds. */
  readonly turns: number
  readonly spanMs: number
}

/** The interval between two background requests, in ms. */
const requestGapMs = 30
/** For this long after a fault has delayed a query, that fault may explain the query's result. */
const aftermathMs = 8000
/** A data plane has noticed a silent link and opened another after this time. */
const relinkMs = 16_000
/** The approximate time from a node's start to its registration. */
const joinMs = 40
/** The delay before a node that failed to start is started again. */
const restartMs = 700
/**
 * By then, all nodes have been stable for a while, including those that had to reconnect or register again.
 */
const calmLimitMs = 15_000
/**
 * The time after all faults have ended, by which the slowest pending operation has finished and all nodes
 * have reconnected.
 */
const settleMs = 45_000

/** A copy on a healthy disk has committed a change by then. */
const copyLagMs = 200
/** A start from a complete copy on a healthy disk takes no longer. */
const resumeLimitMs = 2000

export class World {
  readonly plan: Plan
  readonly scheduler = new Scheduler()
  readonly trace: Trace
  readonly marks = new SituationCounts()
  readonly network: Network
  readonly datastore: Datastore
  readonly server: Server
  readonly oracle: Oracle
  readonly workload: Workload
  readonly keyFiles: KeyFiles
  /** The machines that data planes dial. */
  readonly carriers: readonly string[]
  readonly chance: { readonly requests: ReturnType<typeof randomFor> }
  /** The nodes that are running or paused. */
  nodes: SimulatedNode[] = []
  /** True from the loss of the datastore until an operator has dealt with it. */
  isRestoring = false
  /** The number of faults that have begun or ended. */
  faultSteps = 0
  /** The error messages that a scenario causes on purpose. */
  readonly expectedErrors = new Set<string>()
  /** Includes the disks of machines on which no node runs. */
  readonly disks = new Set<Disk>()
  /** The nodes that have reported lost rows. */
  readonly #finders = new Set<SimulatedNode>()
  readonly #seats: string[]
  readonly #hostNames = new Map<string, string>()
  readonly #incarnations = new Map<string, number>()
  /** The active disturbances, keyed by the functions that end them. */
  readonly #disturbances = new Map<() => void, { readonly hosts: readonly string[]; untilMs: number }>()
  /** The functions that end the active faults. */
  readonly #ends = new Set<() => void>()
  #lastFaultMs = Number.NEGATIVE_INFINITY
  /** The number of faults that may break the links of data planes, and when the last one ended. */
  readonly #linkFaults = { lasting: 0, endedMs: Number.NEGATIVE_INFINITY }
  #isOver = false
  /** True from the moment at which the cluster has converged, until the next fault. */
  #isSettled = false

  constructor(plan: Plan, kept: TraceLevel = 'nothing') {
    const { seed } = plan
    this.plan = plan
    this.trace = new Trace(this.scheduler, kept)
    this.network = new Network(this.scheduler, randomFor(seed, 'network'))
    this.datastore = new Datastore(this.scheduler, randomFor(seed, 'datastore'))
    this.datastore.replicaLagMs = plan.replicaLagMs
    this.server = new Server(this.datastore, this.network, randomFor(seed, 'server'))
    this.chance = { requests: randomFor(seed, 'requests') }
    this.oracle = new Oracle(this)
    this.workload = new Workload(this)
    this.keyFiles = new KeyFiles(this)
    this.#seats = Array.from({ length: plan.nodes }, (_, i) => hostOf(i))
    this.carriers = plan.dataPlanes ? this.#seats.slice(0, -plan.dataPlanes) : []
  }

  /**
   * Runs everything, from the first start to the last check. It must run in its own macrotask: see
   * scheduler.ts.
   */
  run(): Outcome {
    this.begin()
    const { warmUpMs, unrestMs, faults } = this.plan
    const long = faults.filter(({ kind }) => specOf(kind).isLong)
    this.scheduler.run(Math.max(warmUpMs + unrestMs, ...long.map(({ atMs, forMs }) => atMs + forMs)))
    return this.end()
  }

  /** Starts the nodes, and schedules the plan's faults and writes. */
  begin(): void {
    const { scheduler, plan } = this
    if (plan.settings.isSealed) {
      const keyId = this.keyFiles.add()
      this.datastore.activate(new Keyring(this.keyFiles.read()), keyId, sealedColumnsOf(plugins))
    }
    this.workload.populate()
    for (const [i, host] of this.#seats.entries()) {
      scheduler.at(i * 20, () => this.start(host, { name: undefined }))
    }
    for (const operation of plan.operations) {
      scheduler.at(operation.atMs, () => this.workload.run(operation))
    }
    for (const fault of plan.faults) scheduler.at(fault.atMs, () => this.strike(fault))
    this.#askOnAndOn()
  }

  /** Ends all faults, waits for the cluster to converge, and checks the final state. */
  end(): Outcome {
    const { scheduler, oracle } = this
    this.#isOver = true
    this.workload.pauseWrites(Number.POSITIVE_INFINITY)
    for (const end of [...this.#ends]) end()
    if (!oracle.violation) this.#settle()
    for (const node of this.nodes) {
      this.#gather(node)
      node.close()
    }
    const { hash, lines } = this.trace
    const { violation } = oracle
    return { violation, hash, lines, marks: this.marks.counts, turns: scheduler.turns, spanMs: scheduler.now }
  }

  /** Machines that nodes run on. */
  hosts(): readonly string[] {
    return this.#seats
  }

  newHost({ hasOwnName = false } = {}): string {
    const host = hostOf(this.#seats.length)
    this.#seats.push(host)
    if (hasOwnName) this.#hostNames.set(host, `sim-${this.#seats.length}`)
    return host
  }

  /** Most machines share one host name, so that their clones keep the names of their nodes. */
  hostNameOf(host: string): string {
    return this.#hostNames.get(host) ?? 'sim'
  }

  /** Picks a running node by the random number `draw`. */
  running(draw: number): SimulatedNode | undefined {
    const running = this.nodes.filter(({ process }) => process.state === 'running')
    return running[Math.floor(draw * running.length)]
  }

  start(host: string, directory: Directory): void {
    if (!this.#seats.includes(host) || this.nodes.some((node) => node.host === host && node.isRunning()))
      return
    const { plan, server, trace } = this
    const time = (this.#incarnations.get(host) ?? 0) + 1
    this.#incarnations.set(host, time)
    const index = this.#seats.indexOf(host)
    const label = `n${index + 1}${time > 1 ? `.${time}` : ''}`
    if (index >= (plan.settings.copy?.machinesWithout ?? Number.POSITIVE_INFINITY)) {
      directory.disk ??= new Disk(this.scheduler, randomFor(plan.seed, `disk of ${label}`))
      this.disks.add(directory.disk)
    }
    const node: SimulatedNode = new SimulatedNode({
      label,
      host,
      hostName: this.hostNameOf(host),
      keys: this.keyFiles.read(host),
      directory,
      isDataPlane: directory.name
        ? isDataPlane(directory.name)
        : (directory.isDataPlane ?? this.#isSeatOfDataPlane(index)),
      carriers: this.carriers,
      server,
      settings: plan.settings,
      random: randomFor(plan.seed, label),
      clockRate: plan.clockRates[index] ?? 1,
      logger: this.#loggerOf(label, () => node),
      watcher: {
        read: (key, state) => this.oracle.readBy(node, key, state),
        listens: (isListening) => this.oracle.listens(node, isListening),
        pulls: () => this.oracle.pulls(node),
        beat: (life, standing) => this.oracle.beat(node, life, standing),
        commits: () => this.oracle.restores.checkWrite(node),
        registers: (outcome) => this.oracle.restores.onRegistration(node, outcome),
      },
      onSend: (target) => this.oracle.sentTo(node, target),
      onAcknowledge: (stamp, transactions) => {
        this.marks.note(transactions > 1 ? 'push: shared' : 'push: single')
        this.oracle.acknowledged(node, stamp)
      },
      onWaiting: ({ error, blocker, isCatchingUp }) => {
        if (blocker === undefined) return
        // A node that has resumed may detect from the log or from other nodes that its generation has ended,
        // and must then wait.
        if (!isCatchingUp) this.oracle.restores.checkRefusedStart(node, error, blocker)
        trace.say(label, 'waits', { obstacle: blocker })
        this.marks.note(isCatchingUp ? 'start: waited for other nodes' : 'start: refused by the copy')
      },
      copyWatcher: {
        onCommit: (copy) => checkCommit(this, node, copy),
        onRead: () => this.marks.note('copy: read by a worker'),
        onDelete: (copy, successor) => this.oracle.restores.checkDeletion(node, copy, successor),
      },
    })
    trace.say(label, 'starts')
    // The node registers soon, and must read again whatever it has read until then.
    this.workload.lookMeanwhile(joinMs)
    this.nodes.push(node)
    this.oracle.watch(node)
    node.process.onDeath(() => {
      trace.say(label, 'is gone')
      this.#gather(node)
      this.nodes = this.nodes.filter((other) => other !== node)
    })
    node.start().then(
      () => {
        trace.say(label, 'serves', { name: node.name, life: node.life })
        this.oracle.begunToServe(node)
        this.#fillCaches(node)
      },
      (error) => {
        trace.say(label, 'could not start', { error: String(error) })
        this.oracle.restores.checkRefusedStart(node, error, String(error))
        this.marks.note(`start: ${(error as { code?: string }).code ?? error}`)
        node.process.kill()
        this.scheduler.after(restartMs, () => this.start(host, directory))
      },
    )
  }

  /** Marks that machine as no longer running any node. */
  retire(host: string): void {
    this.#seats.splice(this.#seats.indexOf(host), 1, `${host} (gone)`)
    for (const node of this.nodes) if (node.host === host) node.process.kill()
  }

  ask(node: SimulatedNode, worker: number, question: SimulatedRequest): void {
    const found = node.workers[worker % node.workers.length]
    if (!found || node.process.state !== 'running') return
    node.ask(worker, question, this.oracle.asked(node, found, question))
  }

  /** Marks these nodes' datastore queries as possibly late or lost, until the returned function is called. */
  disturb(hosts: readonly string[] = [...this.#seats]): () => void {
    const disturbance = { hosts, untilMs: Number.POSITIVE_INFINITY }
    const calm = () => {
      disturbance.untilMs = Math.min(disturbance.untilMs, this.scheduler.now + aftermathMs)
    }
    this.#disturbances.set(calm, disturbance)
    return calm
  }

  /** Marks data planes as possibly lacking a path to the datastore, until the returned function is called. */
  breakLinks(): () => void {
    this.#linkFaults.lasting++
    return () => {
      this.#linkFaults.lasting--
      this.#linkFaults.endedMs = this.scheduler.now
    }
  }

  /** @param but  the result of `disturb` for a disturbance to ignore */
  isDisturbed(host: string, but?: () => void): boolean {
    // Any fault may hit the path of a data plane, which leads through another node.
    if (this.#isCarried(host) && !this.#isSettled && !this.isCalm(relinkMs)) return true
    return this.keyFiles.wasFrozenSince(host, this.scheduler.now - aftermathMs) || this.#isHit(host, but)
  }

  /** Like `isDisturbed`, but a fault counts only if it had not ended at `sinceMs`, a few seconds ago. */
  wasDisturbedSince(host: string, sinceMs: number): boolean {
    const hits = [...this.#disturbances.values()].filter(({ hosts }) => hosts.includes(host))
    return (
      this.keyFiles.wasFrozenSince(host, sinceMs) ||
      hits.some(({ untilMs }) => untilMs - aftermathMs > sinceMs)
    )
  }

  /** Like `isDisturbed`, but a missing key does not count. */
  isCutOff(host: string): boolean {
    const { lasting, endedMs } = this.#linkFaults
    return (
      this.#isHit(host) || (this.#isCarried(host) && (lasting > 0 || this.scheduler.now < endedMs + relinkMs))
    )
  }

  /** Returns true if no fault was active for this long, and all nodes had connected before that. */
  isCalm(forMs: number): boolean {
    const sinceMs = Math.max(this.#lastFaultMs, this.plan.warmUpMs)
    return this.#ends.size === 0 && this.scheduler.now - sinceMs > (this.#lastFaultMs > 0 ? forMs : 0)
  }

  /** Begins a fault, now. Returns the call that ends it early. */
  strike({ kind, id, forMs, draws }: Omit<Fault, 'atMs'>): () => void {
    const { begin, breaksLeases, losesWrites, sparesLinks } = specOf(kind)
    const end = begin(this, draws)
    if (!end) return () => undefined
    if (breaksLeases || losesWrites) this.oracle.restarts.breakLeases()
    this.#isSettled = false
    this.faultSteps++
    this.trace.say('fault', `${kind} begins`, { id, forMs: Math.round(forMs) })
    this.marks.note(`fault: ${kind}`)
    this.#lastFaultMs = this.scheduler.now
    const mendLinks = sparesLinks ? undefined : this.breakLinks()
    const stop = () => {
      if (!this.#ends.delete(stop)) return
      this.faultSteps++
      this.#lastFaultMs = this.scheduler.now
      this.trace.say('fault', `${kind} ends`, { id })
      mendLinks?.()
      end()
    }
    this.#ends.add(stop)
    this.scheduler.after(forMs, stop)
    return stop
  }

  #isCarried(host: string): boolean {
    return this.nodes.some((node) => node.host === host && node.dataPlane)
  }

  #isHit(host: string, but?: () => void): boolean {
    for (const [calm, { hosts, untilMs }] of this.#disturbances) {
      if (untilMs <= this.scheduler.now) this.#disturbances.delete(calm)
      else if (calm !== but && hosts.includes(host)) return true
    }
    return false
  }

  #isSeatOfDataPlane(index: number): boolean {
    return this.carriers.length > 0 && index >= this.carriers.length && index < this.plan.nodes
  }

  #fillCaches(node: SimulatedNode): void {
    if (this.plan.settings.isLarge && !this.#isOver && node.serves()) this.workload.fillCaches(node)
  }

  #askOnAndOn(): void {
    const { requests } = this.chance
    this.scheduler.after(2 * requestGapMs * requests.fraction(), () => {
      const [who, which, least] = [
        requests.fraction(),
        Math.floor(2 * requests.fraction()),
        requests.fraction(),
      ]
      const question = this.workload.question()
      const node = this.running(who)
      const isDemanding = least < 0.1 && !this.workload.isResting
      const minPosition = isDemanding ? this.datastore.head.position : undefined
      if (node?.serves() && !this.workload.isSilent) this.ask(node, which, { ...question, minPosition })
      if (!this.#isOver) this.#askOnAndOn()
    })
  }

  /** C4 and C5: once all faults have ended, the cluster converges by itself. */
  #settle(): void {
    const { scheduler, oracle, datastore, trace } = this
    trace.say('world', 'nothing is wrong any more')
    const isSettled = () => this.#unsettled() === undefined
    const untilMs = scheduler.now + settleMs
    // A write that has waited for a lock until now does not reach all nodes at once.
    for (let head: State | undefined; head !== datastore.head; ) {
      const leftMs = untilMs - scheduler.now
      if (leftMs < 0 || scheduler.runUntil(isSettled, leftMs, 50) === undefined) {
        const text = this.#unsettled() ?? 'C4: the log goes on'
        oracle.fail(text.startsWith('C5') ? 'C5' : 'C4', `after ${settleMs} ms: ${text.slice(4)}`)
        return
      }
      head = datastore.head
      scheduler.run(2 * this.plan.settings.heartbeatIntervalMs + 200)
    }
    oracle.settled()
    this.#isSettled = true
    askForEverything(this)
    scheduler.run(1000)
    this.#writeByAll()
    if (!oracle.violation) this.#outliveDatastore()
  }

  /**
   * Whatever they have been through, nodes with a copy survive the loss of the datastore and of all power.
   */
  #outliveDatastore(): void {
    const { scheduler, plan } = this
    const nodes = this.nodes.filter(({ directory }) => directory.disk)
    // A restart undoes the setting of a clock, which may then be before the time of the receipt.
    if (nodes.length === 0 || plan.settings.onStale === 'refuse' || this.marks.counts.has('fault: set clock'))
      return
    // A copy lacks the last few ms of changes. A write can end that late if it has waited for a row lock.
    const isQuiet = () => scheduler.now - this.datastore.head.at > copyLagMs
    // A repair can be announced this late, and a node cannot start from a copy that it is rebuilding.
    const isRepaired = ({ agent }: SimulatedNode) =>
      agent.copyState.state === 'complete' && agent.copy?.purged.length === 0
    const hasRepair = this.marks.counts.has('fault: row deleted without an event')
    scheduler.runUntil(() => isQuiet() && (!hasRepair || nodes.every(isRepaired)), settleMs, 50)
    this.strike({ id: plan.faults.length, kind: 'datastore down', forMs: settleMs, draws: [0, 0, 0] })
    for (const { process, directory, host } of nodes) {
      process.kill()
      directory.disk?.losePower()
      scheduler.after(restartMs, () => this.start(host, directory))
    }
    scheduler.run(restartMs)
    if (scheduler.runUntil(() => this.nodes.every((node) => node.serves()), resumeLimitMs) === undefined) {
      this.oracle.fail('C7', `after ${resumeLimitMs} ms: not all nodes have started from their copies`)
    }
    askForEverything(this)
    scheduler.run(1000)
  }

  /** After convergence every node reaches all others, so a write through any node is complete. */
  #writeByAll(): void {
    const { scheduler, plan, oracle } = this
    if (scheduler.runUntil(() => oracle.isCalm(), calmLimitMs, 50) === undefined) {
      oracle.fail('C5', `after ${calmLimitMs} ms: not all are registered as what they are`)
      return
    }
    for (const node of this.nodes) void this.workload.changeBy(node)
    scheduler.run(plan.settings.ackTimeoutMs + 200)
  }

  #unsettled(): string | undefined {
    const { head } = this.datastore
    const behind = this.nodes.find((node) => !node.serves() || node.applied.digest !== head.digest)
    if (this.nodes.length < this.#seats.filter((host) => !host.endsWith(')')).length) return 'C4: not all run'
    if (behind) return `C4: ${behind.label} is at ${behind.applied.position}, the log at ${head.position}`
    const uncopied = this.nodes.find(({ agent: { copyState } }) => !isIdle(copyState))
    if (uncopied) return `C4: the copy of ${uncopied.label} is ${JSON.stringify(uncopied.agent.copyState)}`
    const unannounced = this.nodes.find(
      ({ name, announced }) =>
        announced?.join() !== this.datastore.nodes.get(name)?.announcement?.plugins.join(),
    )
    if (unannounced) return `C4: the row of ${unannounced.label} lacks its plugins`
    const mustSpread = !this.oracle.hasLostWrites && this.nodes.some((node) => this.#finders.has(node))
    const unrepaired = mustSpread && this.nodes.find(hasPhantom)
    if (unrepaired) return `C4: ${unrepaired.label} keeps a row that another node has found to be deleted`
    const disagreement = this.oracle.disagreement()
    return disagreement && `C5: ${disagreement}`
  }

  /** Records the situations that the node's own counters show. */
  #gather({ agent }: SimulatedNode): void {
    for (const [reason, times] of Object.entries(agent.follower.counts().loads))
      this.marks.note(`load: ${reason}`, times)
    for (const [path, histogram] of Object.entries(agent.cluster.propagation.histograms)) {
      this.marks.note(`came by: ${path}`, histogram.count)
    }
    const { membership, push, renewals } = agent.cluster.counts()
    this.marks.note('push: missed', push.missed)
    this.marks.note('member: accused', membership?.accusations ?? 0)
    this.marks.note('member: refuted', membership?.refutations ?? 0)
    for (const [why, times] of Object.entries(renewals)) this.marks.note(`renewed: ${why}`, times)
    const { refusedByFloor, evictions } = agent.catalog.counters
    this.marks.note('fill: below its minimum position', refusedByFloor)
    this.marks.note('entry: evicted', evictions)
  }

  #loggerOf(label: string, node: () => SimulatedNode): Logger {
    const line = (level: 'info' | 'warn' | 'error') => (sentence: string, fields?: LogFields) => {
      const { error, ...rest } = fields ?? {}
      this.trace.say(label, sentence, error === undefined ? rest : { ...rest, error: String(error) })
      this.marks.note(`said: ${sentence}`)
      if (sentence === 'registered' || sentence === 'node lost its registration; it has registered anew') {
        this.oracle.registered(node(), String(rest.name), Number(rest.life), String(rest.why))
      }
      if (sentence === 'registered') this.oracle.started(node(), Number(rest.life))
      if (sentence === 'this node sponsors a data plane')
        this.oracle.sponsors.onSponsored(node(), String(rest.member))
      if (sentence === "transferring the control plane's local copy") this.oracle.onTransfer(node())
      if (sentence === 'the datastore has lost changes') this.#finders.add(node())
      if (sentence === 'catalog loads') this.oracle.forgets(node(), rest.reason)
      if (sentence === 'full reload finished') this.#fillCaches(node())
      if (level === 'error' && !this.#mayFail(sentence, node())) {
        this.oracle.fail('health', `${label}: ${sentence} ${String(error ?? '')}`)
      }
    }
    const logger: Logger = {
      scope: () => logger,
      debug() {},
      info: line('info'),
      warn: line('warn'),
      error: line('error'),
    }
    return logger
  }

  /** The errors of a server or a disk are reported as errors. */
  #mayFail(sentence: string, { directory, host, missingPlugin }: SimulatedNode): boolean {
    if (this.expectedErrors.has(sentence)) return true
    if (sentence.endsWith('cannot run a row that concerns them')) return missingPlugin !== undefined
    if (sentence === 'the receipt of the local copy cannot be written') {
      return !directory.disk?.isHealthySince(this.scheduler.now - aftermathMs)
    }
    if (sentence === 'the datastore has lost changes') return this.oracle.hasLostWrites
    if (sentence === excluded && this.keyFiles.wasFrozenSince(host, this.scheduler.now - aftermathMs))
      return true
    if (afterUnknownErrors.has(sentence)) return this.marks.counts.has('fault: datastore errors')
    const hasFaults = this.plan.faults.length > 0 || this.marks.counts.has('fault: datastore errors')
    return /^(log not read|full reload failed)$/.test(sentence) && hasFaults
  }
}

const excluded = 'this node cannot register, and serves nothing'

const afterUnknownErrors: ReadonlySet<string> = new Set([
  'the start from the local copy cannot be completed',
  'full reload not begun',
  excluded,
])

function isIdle({ state, resumedMs }: CopyState): boolean {
  return state === 'off' || (state === 'complete' && resumedMs === undefined)
}

function specOf(kind: Fault['kind']): FaultSpec {
  return faultSpecs[kind]
}
