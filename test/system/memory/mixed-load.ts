// Raises a seeded load in steps, and checks how each transfer ends. Stalled transfers build up to each step's
// level, while other transfers run between them. After the last step, all peers resume. Meanwhile, the
// node runs admin jobs, and is scraped and administered.
import { setTimeout } from 'node:timers/promises'
import type { Random } from '../../../src/base/random.ts'
import { memoryWaitMs } from '../../../src/proxy/http/body-account.ts'
import { pick, randomFor } from '../../simulation/chance.ts'
import { smallRequest } from './bystander.ts'
import { Clients } from './clients.ts'
import {
  type DrawnTransfer,
  drawRoute,
  drawTransfer,
  type Pace,
  passingPaces,
  quick,
  stalledPaces,
} from './drawn-transfer.ts'
import { outOfMemory, planServices } from './jobs.ts'
import { type LimitedNode, loadShare } from './limited-node.ts'
import type { MixedRoute } from './mix.ts'
import { untilReleased } from './payload.ts'
import { measuredRoute, scrape } from './scrapes.ts'
import { type Services, stallMsMax } from './services.ts'
import { noResponse, type Outcome, tally, transfer } from './transfer.ts'

export interface Stage {
  readonly node: LimitedNode
  readonly workers: number
  readonly clients: Clients
  readonly services: Services
  readonly routes: readonly MixedRoute[]
}

/** This many transfers take about 100 MB, which a node in 256 MB can hold. */
const fittingTransfers = 1200
/** The load levels, as multiples of `fittingTransfers`. */
const levels = [0.25, 1, 2, 4, 7, 10]
/** A slow node slows the load down, but must not escape it that way. */
const reachedLevelMin = 2
const stepMs = 3000
const tickMs = 100
/** This many stalled transfers begin between two probes. They take about a second of CPU time. */
const stalledPerTurn = 100
/** A node that does not respond cannot hold up the load for longer than this in each round. */
const turnMsMax = 10_000
/**
 * Each probe opens a connection. So they are likely to reach every worker, and they wait behind the
 * connections that a worker has yet to accept.
 */
const probesPerTurn = 3
/** This many stalled transfers begin for each passing one. */
const stalledPerPassing = 4

/** Once the first stalls have ended, the load only replaces them. A slow machine stops at a lower level. */
const riseMsMax = stallMsMax + 10_000

/** The number of services in the file of a job. The last size fits only into an idle node. */
const jobSizes = [400, 2000, 6000]
const jobPauseMs = 4000

/** Five times as often as Prometheus usually scrapes. */
const adminPauseMs = 3000

/**
 * A rejection counts as quick within this time per worker, since workers and load compete for the cores. The
 * pauses of its own peers do not count. Timeouts take 60 s.
 */
const rejectionMsPerWorker = 10_000
/** A large upload shares its HTTP/2 connection with hundreds of other transfers. */
const uploadBytesPerMs = 200
/** A transfer hangs if it is still open this long after all peers have resumed. */
const drainMsMax = 50_000

export class MixedLoad {
  /** Transfers that ended in a way that is not allowed, grouped by outcome. */
  readonly faults = new Map<Outcome, string[]>()
  readonly #stage: Stage
  readonly #random: Random
  readonly #jobRandom: Random
  readonly #probeClients: Clients
  readonly #open = new Map<DrawnTransfer, Promise<void>>()
  /** The allowed outcomes, by the level at which their transfers began. */
  readonly #ends = new Map<number, string[]>()
  readonly #jobEnds: string[] = []
  #scrapes = 0
  #inFlight: readonly DrawnTransfer[] = []
  #level = 0
  #count = 0
  #stalled = 0
  #riseMs = 0
  #releasedMs: number | undefined

  constructor(seed: number, stage: Stage) {
    this.#random = randomFor(seed, 'mixed load')
    this.#jobRandom = randomFor(seed, 'jobs')
    this.#probeClients = new Clients(stage.node.process)
    this.#stage = stage
  }

  /** One line for each step, and one for the peak. */
  get summary(): string[] {
    const steps = [...this.#ends].map(([level, ends]) => `${level}x: ${listOf(ends)}`)
    return [
      ...steps,
      `jobs: ${listOf(this.#jobEnds)}; scrapes: ${this.#scrapes}`,
      `the load rose to ${this.#reachedLevel.toFixed(1)}x in ${Math.round(this.#riseMs / 1000)} s`,
    ]
  }

  get #reachedLevel(): number {
    return this.#stalled / fittingTransfers / loadShare
  }

  /** Describes the transfers that were open when the node was killed, at the peak, or that hang. */
  get inFlight(): string {
    const open = this.#inFlight
    const bytes = open.reduce((sum, { order }) => sum + order.requestBytes + order.responseBytes, 0)
    return [
      `in flight at ${this.#level}x: ${open.length} transfers of ${Math.round(bytes / 2 ** 20)} MB`,
      listOf(open.map(({ protocol }) => protocol)),
      listOf(open.map(({ pace }) => pace.name)),
      listOf(open.map(({ route }) => route)),
    ].join('\n  ')
  }

  /** Sends one small transfer on each route in turn, and returns those that did not complete. */
  async tryRoutes(): Promise<string[]> {
    const failures: string[] = []
    for (const route of this.#stage.routes) {
      let plan = this.#draw(route, quick)
      while (plan.order.requestBytes + plan.order.responseBytes > 300_000 || plan.order.fillerBytes > 0)
        plan = this.#draw(route, quick)
      const outcome = await transfer(this.#stage.clients, plan)
      if (outcome !== 'complete') failures.push(`${describe(plan)}: ${outcome}`)
    }
    return failures
  }

  /** Needs the route of a running `Bystander`. Returns early if the node is killed. */
  async run(): Promise<void> {
    using _probeClients = this.#probeClients
    const rising = new AbortController()
    await Promise.all([
      this.#runJobs(rising.signal),
      this.#administer(rising.signal),
      this.#rise()
        .finally(() => rising.abort())
        .then(() => this.#drain()),
    ])
    if (this.#reachedLevel < reachedLevelMin)
      this.#addFault('the node took too little load', `${this.#stalled} stalled transfers`)
  }

  async #runJobs(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const services = pick(this.#jobRandom, jobSizes)
      const end = await planServices(this.#stage.node, services).catch(({ message }) => message)
      if (end === 'complete' || end === outOfMemory) this.#jobEnds.push(end)
      else this.#addFault(`job: ${end}`, `a plan of ${services} services`)
      await setTimeout(jobPauseMs)
    }
  }

  /** Scrapes, lists and writes must succeed at any load. */
  async #administer(signal: AbortSignal): Promise<void> {
    const { process: node } = this.#stage.node
    const ask = async (...request: Parameters<typeof node.askGateway>) => {
      const { status, text } = await node.askGateway(...request)
      if (status >= 300) throw new Error(`${request[0]} ${request[1]}: ${status} ${text.slice(0, 200)}`)
    }
    for (let round = 0; !signal.aborted; round++) {
      const results = await Promise.allSettled([
        scrape(node).then(() => this.#scrapes++),
        ask('GET', '/routes?size=1000'),
        ask('GET', '/status'),
        ask('POST', '/consumers', { username: `new-${round}` }),
        ask('PATCH', `/routes/${measuredRoute(round)}`, { regex_priority: 1 }),
      ])
      for (const result of results)
        if (result.status === 'rejected') this.#addFault(`admin: ${result.reason}`, `at ${this.#level}x`)
      await setTimeout(adminPauseMs)
    }
  }

  async #rise(): Promise<void> {
    const startMs = performance.now()
    let previousTurn: Promise<unknown> | undefined
    for (const level of levels) {
      const before = this.#level
      this.#level = level
      this.#ends.set(level, [])
      for (let ms = tickMs; ms <= stepMs; ms += tickMs) {
        const tickEnded = setTimeout(tickMs)
        const due = (before + ((level - before) * ms) / stepMs) * fittingTransfers * loadShare
        for (; this.#stalled < due; this.#stalled++) {
          this.#start(pick(this.#random, stalledPaces))
          if (this.#stalled % stalledPerPassing === 0) this.#start(pick(this.#random, passingPaces))
          if (this.#stalled % stalledPerTurn > 0) continue
          // The node works on one batch while the next one is sent.
          await previousTurn
          previousTurn = this.#awaitTurn()
        }
        await tickEnded
        if (this.#stage.node.isKilled) return
        this.#inFlight = [...this.#open.keys()]
        this.#riseMs = performance.now() - startMs
        if (this.#riseMs > riseMsMax) return
      }
    }
  }

  /** Keeps the load from outrunning the CPU of a busy machine, which would make every rejection late. */
  #awaitTurn(): Promise<unknown> {
    const probes = Array.from({ length: probesPerTurn }, () =>
      transfer(this.#probeClients, smallRequest('http')),
    )
    return Promise.race([Promise.all(probes), setTimeout(turnMsMax)])
  }

  async #drain(): Promise<void> {
    if (this.#stage.node.isKilled) return
    this.#releasedMs = performance.now()
    this.#stage.services.release()
    await Promise.race([Promise.all(this.#open.values()), setTimeout(drainMsMax, undefined, { ref: false })])
    if (this.#open.size === 0) return
    this.#inFlight = [...this.#open.keys()]
    for (const session of this.#stage.clients.describeSessions()) this.#addFault('open connection', session)
    for (const plan of this.#open.keys()) this.#addFault('hangs', describe(plan))
  }

  #draw(route: MixedRoute, pace: Pace): DrawnTransfer {
    // Offset 0 belongs to the bystander.
    return drawTransfer(this.#random, route, pace, ++this.#count)
  }

  #start(pace: Pace): void {
    const { clients, services, routes } = this.#stage
    const plan = this.#draw(drawRoute(this.#random, routes), pace)
    const { ms } = pace
    const pause = ms === undefined ? undefined : () => services.pause(ms)
    const ends = this.#ends.get(this.#level) as string[]
    const startMs = performance.now()
    const ended = transfer(clients, { ...plan, pause }).then((outcome) => {
      this.#open.delete(plan)
      const end = this.#allowedEnd(plan, outcome)
      // A connection that is closed during a stall was not rejected promptly.
      const waitedMs = Math.round(
        end === 'refused' ? performance.now() - startMs : this.#waitedMs(plan, startMs),
      )
      if (!end) this.#addFault(outcome, describe(plan))
      else if (waitedMs <= this.#patienceMs(plan, end, outcome)) ends.push(end)
      else this.#addFault(`late ${outcome}`, `${describe(plan)}, after ${waitedMs} ms`)
    })
    this.#open.set(plan, ended)
  }

  /**
   * A connection may be refused only before its request has reached a service. A transfer may be cut only if
   * one of its peers has stalled, or if Lua's `body_filter` runs out of memory, since that runs after the
   * head.
   */
  #allowedEnd({ order, pace, route }: DrawnTransfer, outcome: Outcome): string | undefined {
    if (outcome === 'complete' || outcome === 'aborted') return outcome
    if (/^(413|503) \S/.test(outcome)) return outcome.slice(0, 3)
    // AI plugins treat a prompt that is nested too deeply as malformed, and an echo cannot write it.
    const tooDeep = route.startsWith('ai-') ? '400' : route === 'request-termination' && '500'
    if (order.fillerBytes > 0 && order.shape === 'deep' && outcome.slice(0, 3) === tooDeep) return tooDeep
    const isBroken = outcome.startsWith(noResponse) || outcome.startsWith('cut short')
    const isUnseen = outcome.startsWith(noResponse) && !this.#stage.services.seen.has(order.offset)
    const isStalled = pace.ms === untilReleased && (pace.client !== undefined || pace.service === 'request')
    if (isUnseen && !(isStalled && pace.client === 'upload')) return 'refused'
    if (route === 'post-function' && outcome.startsWith('cut short')) return 'cut'
    return isBroken && isStalled ? 'cut' : undefined
  }

  /** Only a rejection for lack of memory has to be quick. */
  #patienceMs({ order }: DrawnTransfer, end: string, outcome: Outcome): number {
    if (end !== '503' && end !== 'refused') return Number.POSITIVE_INFINITY
    // A plugin may need the whole body first. Until the budget is full, that body may also wait for memory.
    const uploadMs = (order.requestBytes + order.fillerBytes) / uploadBytesPerMs
    return (
      this.#stage.workers * rejectionMsPerWorker +
      uploadMs +
      (outcome.includes('no memory left for the bodies') ? memoryWaitMs : 0)
    )
  }

  /** Returns the time for which a transfer has waited for the node alone. */
  #waitedMs({ pace, order }: DrawnTransfer, startMs: number): number {
    const now = performance.now()
    if (pace.ms !== untilReleased) return now - startMs - (pace.ms ?? 0)
    const hasStalled = pace.client === 'upload' || this.#stage.services.seen.has(order.offset)
    return now - (hasStalled ? (this.#releasedMs ?? now) : startMs)
  }

  #addFault(fault: Outcome, example: string): void {
    const examples = this.faults.get(fault) ?? []
    examples.push(example)
    this.faults.set(fault, examples)
  }
}

function describe({ route, protocol, pace, order, isChunked }: DrawnTransfer): string {
  const request = `${order.requestBytes} bytes up${isChunked ? ' in chunks' : ''}`
  const response = `${order.responseBytes} down${order.hasLength ? '' : ' in chunks'}`
  const filler = order.fillerBytes > 0 ? `, ${order.fillerBytes} ${order.shape}` : ''
  return `${route} over ${protocol}, ${pace.name}, ${request}, ${response}${filler}`
}

function listOf(values: readonly string[]): string {
  const counts = Object.entries(tally(values)).sort(([, a], [, b]) => b - a)
  return counts.map(([value, count]) => `${count} ${value}`).join(', ')
}
