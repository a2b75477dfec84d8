// A worker's part of a shadow run: it copies the tables, and chooses the requests to compare.
//
// Invariants: one comparison is under way at a time, after its real request has begun. Comparisons take at
// most `timeShare` of the time. A request is held only until its turn.
import type { Row } from '../../base/json.ts'
import type { PlannedUpstream, ShadowFindings } from '../../reports/shadow-report.ts'
import type { IncomingRequest } from '../http/request.ts'
import type { ForecastDeps } from './forecasts.ts'
import { PlannedCatalog } from './planned-catalog.ts'
import { type ComparedRequest, RequestComparer } from './request-comparer.ts'
import { ShadowTally } from './shadow-tally.ts'

export interface ShadowOrder {
  /** One `RowPatch` in each line, as JSON. The table `planned_targets` has `Planned.upstreams`. */
  readonly patches: string
  /** The ids of routes that get their first turn however many other routes wait. */
  readonly urgentRoutes: readonly string[]
}

type RowPatch = readonly [table: string, old: Row | null, next: Row | null]

/** The requests with the same route and method. The counts cover the time since they were last reported. */
interface Lane {
  requests: number
  comparisons: ComparedRequest[]
  hadTurn: boolean
}

const timeShare = 0.05
/** Unused time is saved up to this much, so that a burst of requests on a quiet gateway is compared. */
const creditMsMax = 25
/** So many requests may wait. The further places are for rare routes, which busy ones would crowd out. */
const waitingMax = { usual: 16, first: 128 }
/** Copying 10,000 routes takes 200 ms, so the copy pauses for real requests. */
const copying = { sliceMs: 0.5, pauseMs: 1 }

export class ShadowRun {
  readonly #deps: ForecastDeps
  readonly #urgentRoutes: ReadonlySet<string>
  readonly #lanes = new Map<string, Lane>()
  readonly #waiting = new Map<Lane, IncomingRequest>()
  readonly #unreported = new Set<Lane>()
  #state: 'preparing' | 'running' | 'ended' | 'failed' = 'preparing'
  #tally = new ShadowTally()
  #wake: (() => void) | undefined

  constructor(deps: ForecastDeps, { patches, urgentRoutes }: ShadowOrder) {
    this.#deps = deps
    this.#urgentRoutes = new Set(urgentRoutes)
    this.#run(patches).catch((error) => {
      this.stop()
      this.#state = 'failed'
      deps.host.logger.error('a shadow run failed', { error })
    })
  }

  /** @param route  the id of the real request's route */
  offer(incoming: IncomingRequest, route = ''): void {
    if (this.#state !== 'running' || incoming.refusal) return
    const lane = this.#laneOf(incoming.method + route)
    lane.requests++
    this.#tally.counts.requests++
    if (!lane.hadTurn) this.#tally.counts.waiting++
    if (this.#waiting.has(lane) || !this.#hasRoom(lane, route)) return
    this.#waiting.set(lane, incoming)
    this.#wake?.()
  }

  /** Returns the findings since the last call. Each comparison stands for a share of its lane. */
  take(): ShadowFindings | 'preparing' | 'failed' {
    if (this.#state === 'preparing' || this.#state === 'failed') return this.#state
    const tally = this.#tally
    this.#tally = new ShadowTally()
    for (const lane of this.#unreported) {
      const compared = lane.comparisons.length
      const represented = lane.requests - Number(this.#waiting.has(lane))
      const requests = represented / compared
      tally.add({ compared, represented })
      for (const { difference, limits } of lane.comparisons.splice(0))
        tally.add({
          groups: difference ? [{ ...difference, requests }] : [],
          limited: Object.fromEntries(limits.map((id) => [id, requests])),
        })
      lane.requests -= represented
    }
    this.#unreported.clear()
    return tally.report()
  }

  stop(): void {
    this.#state = 'ended'
    this.#waiting.clear()
    this.#wake?.()
  }

  get #hasEnded(): boolean {
    return this.#state === 'ended'
  }

  #laneOf(key: string): Lane {
    const lane = this.#lanes.get(key) ?? { requests: 0, comparisons: [], hadTurn: false }
    if (!lane.hadTurn) this.#lanes.set(key, lane)
    return lane
  }

  #hasRoom({ hadTurn }: Lane, route: string): boolean {
    const { size } = this.#waiting
    return hadTurn ? size < waitingMax.usual : size < waitingMax.first || this.#urgentRoutes.has(route)
  }

  async #run(patches: string): Promise<void> {
    const { catalog, tables } = this.#deps
    // Asking for the position brings the tables up to the newest change.
    catalog.position()
    const [present, planned] = [tables.fork(), tables.fork()]
    for (const { tables, rows } of [present, planned])
      for (const [table, some] of Object.entries(rows))
        await this.#inSlices(some, (row) => tables.projections[table]?.patch(null, row))
    const plannedCatalog = new PlannedCatalog(catalog)
    const upstreams = new Map<string, PlannedUpstream>()
    await this.#inSlices(patches.matchAll(/[^\n]+/g), ([line]) => {
      const [table, old, next]: RowPatch = JSON.parse(line)
      if (table === 'planned_targets') upstreams.set(String(next?.id), plannedUpstreamOf(next))
      else plannedCatalog.patch(table, old, next)
      // The plugins of a consumer are looked up with that consumer, and so are in no table.
      if (!next?.consumer) planned.tables.projections[table]?.patch(old, next)
    })
    if (this.#hasEnded) return
    this.#state = 'running'
    await this.#takeTurns(
      new RequestComparer(
        this.#deps,
        { catalog, tables: present.tables },
        { catalog: plannedCatalog, tables: planned.tables, upstreams },
      ),
    )
  }

  async #inSlices<Item>(items: Iterable<Item>, add: (item: Item) => void): Promise<void> {
    const { clock } = this.#deps.host
    let startMs = clock.monotonic()
    for (const item of items) {
      if (this.#hasEnded) return
      add(item)
      if (clock.monotonic() - startMs < copying.sliceMs) continue
      await clock.sleep(copying.pauseMs)
      startMs = clock.monotonic()
    }
  }

  async #takeTurns(comparer: RequestComparer): Promise<void> {
    const { clock } = this.#deps.host
    /** At this time, the pauses have made up for all comparisons. */
    let dueMs = Number.NEGATIVE_INFINITY
    while (!this.#hasEnded) {
      if (this.#waiting.size === 0) await this.#nextOffer()
      await clock.sleep(Math.max(0, dueMs - clock.monotonic()))
      const startMs = clock.monotonic()
      await this.#compareNext(comparer)
      dueMs = Math.max(dueMs, startMs - creditMsMax / timeShare) + (clock.monotonic() - startMs) / timeShare
    }
  }

  #nextOffer(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve
    })
  }

  async #compareNext(comparer: RequestComparer): Promise<void> {
    const [next] = this.#waiting
    if (!next) return
    const [lane, incoming] = next
    const compared = await comparer.compare(incoming)
    this.#waiting.delete(lane)
    if (!compared) return
    const { difference, unknown, unjudged, routes } = compared
    this.#tally.add({ unknown, unjudged, routes, waiting: lane.hadTurn ? 0 : -lane.requests })
    lane.hadTurn = true
    lane.comparisons.push(compared)
    this.#unreported.add(lane)
    if (difference?.kind === 'slow') this.stop()
  }
}

/** A node before 0.8.0 sends and reads only `targets`. */
function plannedUpstreamOf(row: unknown): PlannedUpstream {
  const { targets, upstream } = row as { targets: string[]; upstream?: PlannedUpstream }
  const assumed = { weight: 1, isStandby: false, isNew: true }
  return upstream ?? { threshold: 0, targets: targets.map((target) => ({ target, ...assumed })) }
}
