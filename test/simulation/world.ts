// A whole cluster in one process: its machines and their network, its datastore, what people do with it, what
// goes wrong, and the oracle that looks on. One plan, one history.

import { Keyring } from '../../src/base/keyring.ts'
import type { LogFields, Logger } from '../../src/base/logs/logger.ts'
import { isDataPlane } from '../../src/cluster/membership/member.ts'
import { sealedColumnsOf } from '../../src/node/host/sealed-columns.ts'
import type { CopyState } from '../../src/reports/copy-state.ts'
import { askForEverything } from './ambush-steps.ts'
import { chanceFor } from './chance.ts'
import { checkCommit } from './copy-oracle.ts'
import { Datastore, type State } from './datastore.ts'
import { Disk } from './disk.ts'
import { type FaultSpec, faultSpecs } from './faults.ts'
import { KeyFiles } from './key-files.ts'
import { Marks } from './marks.ts'
import { Network } from './network.ts'
import { type Directory, plugins, SimulatedNode } from './node.ts'
import { Oracle, type Violation } from './oracle.ts'
import { hasPhantom } from './phantom-row.ts'
import { type Fault, hostOf, type Plan } from './plan.ts'
import type { Question } from './request.ts'
import { Scheduler } from './scheduler.ts'
import { Server } from './session.ts'
import { type Kept, Trace } from './trace.ts'
import { Workload } from './workload.ts'

export interface Outcome {
  readonly violation: Violation | undefined
  readonly hash: string
  readonly lines: readonly string[]
  readonly marks: ReadonlyMap<string, number>
  /** Happenings, and simulated ms. */
  readonly turns: number
  readonly spanMs: number
}

/** Between two requests that nobody has a reason for, in ms. */
const requestGapMs = 30
/** After a question was put off by a fault, for so long what comes of it may be due to it. */
const aftermathMs = 8000
/** A data plane has noticed a silent link and opened another after this. */
const relinkMs = 16_000
/** From its start to a node's registration, about. */
const joinMs = 40
/** A node that could not start is started again. */
const restartMs = 700
/** All have been at home for a while by then, whoever had to move. */
const calmLimitMs = 15_000
/**
 * After everything was mended: the slowest of what was under way has ended by then, and all have met again.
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
  readonly marks = new Marks()
  readonly network: Network
  readonly datastore: Datastore
  readonly server: Server
  readonly oracle: Oracle
  readonly workload: Workload
  readonly keyFiles: KeyFiles
  /** The machines that data planes dial. */
  readonly carriers: readonly string[]
  readonly chance: { readonly requests: ReturnType<typeof chanceFor> }
  /** Those that run, or stand still. */
  nodes: SimulatedNode[] = []
  /** True from the loss of the datastore until a person has dealt with it. */
  isRestoring = false
  /** The number of faults that have begun or ended. */
  faultSteps = 0
  /** The sentences of errors that a scenario causes on purpose. */
  readonly expectedErrors = new Set<string>()
  /** Includes the disks of machines on which no node runs. */
  readonly disks = new Set<Disk>()
  /** The nodes that have reported lost rows. */
  readonly #finders = new Set<SimulatedNode>()
  readonly #seats: string[]
  readonly #hostNames = new Map<string, string>()
  readonly #incarnations = new Map<string, number>()
  /** By the calls that end them. */
  readonly #disturbances = new Map<() => void, { readonly hosts: readonly string[]; untilMs: number }>()
  /** How to end the faults that last. */
  readonly #ends = new Set<() => void>()
  #lastFaultMs = Number.NEGATIVE_INFINITY
  /** The number of faults that may break the links of data planes, and when the last one ended. */
  readonly #linkFaults = { lasting: 0, endedMs: Number.NEGATIVE_INFINITY }
  #isOver = false
  /** True from the moment at which all have come together, until the next fault. */
  #isSettled = false

  constructor(plan: Plan, kept: Kept = 'nothing') {
    const { seed } = plan
    this.plan = plan
    this.trace = new Trace(this.scheduler, kept)
    this.network = new Network(this.scheduler, chanceFor(seed, 'network'))
    this.datastore = new Datastore(this.scheduler, chanceFor(seed, 'datastore'))
    this.datastore.replicaLagMs = plan.replicaLagMs
    this.server = new Server(this.datastore, this.network, chanceFor(seed, 'server'))
    this.chance = { requests: chanceFor(seed, 'requests') }
    this.oracle = new Oracle(this)
    this.workload = new Workload(this)
    this.keyFiles = new KeyFiles(this)
    this.#seats = Array.from({ length: plan.nodes }, (_, i) => hostOf(i))
    this.carriers = plan.dataPlanes ? this.#seats.slice(0, -plan.dataPlanes) : []
  }

  /** Everything, from the first start to the last check. In a turn of its own: see scheduler.ts. */
  run(): Outcome {
    this.begin()
    const { warmUpMs, unrestMs, faults } = this.plan
    const long = faults.filter(({ kind }) => specOf(kind).isLong)
    this.scheduler.run(Math.max(warmUpMs + unrestMs, ...long.map(({ atMs, forMs }) => atMs + forMs)))
    return this.end()
  }

  /** Nodes are started, and what the plan has takes its course as time passes. */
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

  /** Everything is mended, comes together and is held against what is right. */
  end(): Outcome {
    const { scheduler, oracle } = this
    this.#isOver = true
    this.workload.rest(Number.POSITIVE_INFINITY)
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

  /** One of those that run, by a draw. */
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
      directory.disk ??= new Disk(this.scheduler, chanceFor(plan.seed, `disk of ${label}`))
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
      random: chanceFor(plan.seed, label),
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
        // A node that has resumed may learn from the log or from others that its life is over, and must then
        // wait.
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
    // It registers soon: what is read until then is to be read again.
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

  /** Nobody runs on that machine any more. */
  retire(host: string): void {
    this.#seats.splice(this.#seats.indexOf(host), 1, `${host} (gone)`)
    for (const node of this.nodes) if (node.host === host) node.process.kill()
  }

  ask(node: SimulatedNode, worker: number, question: Question): void {
    const found = node.workers[worker % node.workers.length]
    if (!found || node.process.state !== 'running') return
    node.ask(worker, question, this.oracle.asked(node, found, question))
  }

  /** What these nodes ask of the datastore may come late or not at all, until the call that is returned. */
  disturb(hosts: readonly string[] = [...this.#seats]): () => void {
    const disturbance = { hosts, untilMs: Number.POSITIVE_INFINITY }
    const calm = () => {
      disturbance.untilMs = Math.min(disturbance.untilMs, this.scheduler.now + aftermathMs)
    }
    this.#disturbances.set(calm, disturbance)
    return calm
  }

  /** Data planes may lack a way to the datastore, until the call that is returned. */
  breakLinks(): () => void {
    this.#linkFaults.lasting++
    return () => {
      this.#linkFaults.lasting--
      this.#linkFaults.endedMs = this.scheduler.now
    }
  }

  /** @param but  what `disturb` returned, of a disturbance that is not meant */
  isDisturbed(host: string, but?: () => void): boolean {
    // Any fault may hit the way of a data plane, which leads through another node.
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

  /** Whether nothing was wrong anywhere for so long, and all have met before that. */
  isCalm(forMs: number): boolean {
    const sinceMs = Math.max(this.#lastFaultMs, this.plan.warmUpMs)
    return this.#ends.size === 0 && this.scheduler.now - sinceMs > (this.#lastFaultMs > 0 ? forMs : 0)
  }

  /** Begins a fault, now. Returns the call that ends it before its time. */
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

  /** C4 and C5: mended, everything comes together by itself. */
  #settle(): void {
    const { scheduler, oracle, datastore, trace } = this
    trace.say('world', 'nothing is wrong any more')
    const isSettled = () => this.#unsettled() === undefined
    const untilMs = scheduler.now + settleMs
    // A write that has waited for a lock until now is not everywhere at once.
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

  /** Whoever has come together reaches everybody: a write by any node is complete. */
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
    const uncopied = this.nodes.find(({ agent: { copyState } }) => !isAtRest(copyState))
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

  /** What its own counts say that it has been through. */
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
    this.marks.note('fill: refused by its floor', refusedByFloor)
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

function isAtRest({ state, resumedMs }: CopyState): boolean {
  return state === 'off' || (state === 'complete' && resumedMs === undefined)
}

function specOf(kind: Fault['kind']): FaultSpec {
  return faultSpecs[kind]
}
