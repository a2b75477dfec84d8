// Sends queries to all registered nodes that could be serving (membership/roster.ts): cache purges, target
// health overrides, reports and checks.

import QuickLRU from 'quick-lru'
import { z } from 'zod'
import { type Clock, withTimeout } from '../base/clock.ts'
import { codeOf, describeError } from '../base/errors.ts'
import { parseAddress } from '../base/net/address.ts'
import { type Zones, zoneName } from '../base/net/zones.ts'
import type { Position, Stamp } from '../base/stamp.ts'
import { copyState } from '../reports/copy-state.ts'
import {
  type ClusterPositions,
  lagOf,
  type MemberPosition,
  type NodeReachability,
  type NodeReply,
  nodeLoad,
  type PeerRoundTrip,
  peerRoundTrip,
  type VerifyRequest,
  verifyRequest,
} from '../reports/node-reports.ts'
import { responsiveFirst } from './delivery/acknowledgements.ts'
import type { PushTarget } from './delivery/change-pusher.ts'
import { isDataPlane, isInMesh, type Member, type PeerAddress } from './membership/member.ts'
import { sponsoredGeneration } from './membership/registry.ts'
import type { Roster } from './membership/roster.ts'
import type { ReplyLimits } from './reply-limits.ts'

/** Wire format: fields may only be added. */
const nodeReport = z.object({
  position: z.int(),
  digest: z.string(),
  /** Age of the last proof of freshness; null if there was none. */
  freshnessMs: z.number().nullable(),
  /** Time from commit to application of the last change, by delivery path. */
  propagationMs: z.record(z.string(), z.number()),
  version: z.string().exactOptional(),
  role: z.string().exactOptional(),
  /** Only from a sponsored data plane, which has no row with its address. */
  address: z.string().exactOptional(),
  /** The data planes that this node sponsors (vouches for), until they are registered. */
  sponsored: z.array(z.string()).exactOptional(),
  zone: z.string().regex(zoneName).exactOptional(),
  uptimeMs: z.number().exactOptional(),
  load: nodeLoad.exactOptional(),
  copy: copyState.exactOptional(),
})
export type NodeReport = z.infer<typeof nodeReport>

const links = z.array(peerRoundTrip)

export interface ClusterQueryDeps {
  /** Returns all members, including this node. */
  readonly members: () => readonly Member[]
  readonly self: () => string
  readonly peer: (name: string) => PushTarget | undefined
  readonly roster: Roster
  readonly limits: () => ReplyLimits
  readonly head: () => Promise<Stamp>
  readonly isUnreachable: () => boolean
  /** Returns the position in the last ack of a member. */
  readonly lastPosition: (name: string) => Position | undefined
  readonly report: () => NodeReport
  /** Compares this node's cache with the datastore. The result is forwarded as it is. */
  readonly verify: (request: VerifyRequest) => Promise<unknown>
  /** Handlers for additional query methods, by method name. */
  readonly extraHandlers?: QueryHandlers | undefined
  /** True to report a lag of 0 that the datastore has not confirmed. */
  readonly assumesNoLag?: boolean | undefined
  readonly zones?: Zones | undefined
  readonly clock: Clock
}

export type QueryHandlers = Readonly<Record<string, (params: unknown) => unknown>>

export interface QueryOptions {
  /** Time for all replies. Default: `ReplyLimits.queryMs`, or `reportMs` for a report. */
  readonly limitMs?: number
  /** A report shows the present state. So it waits neither for missing connections nor for the registry. */
  readonly isReport?: boolean
  /** Selects the nodes to query. Default: all. */
  readonly only?: (node: PeerAddress) => boolean
}

/** Interval of checks whether a missing connection has opened. */
const pollIntervalMs = 25
/** No cluster has that many nodes at once, but an autoscaler keeps generating new names. */
const zonesKept = 10_000

export class ClusterQuery {
  /** The handlers for requests from other nodes, by method. */
  readonly handlers: Map<string, (params: unknown) => unknown>
  readonly #deps: ClusterQueryDeps
  /** The zone and the role in the last report of each node. */
  readonly #zones = new QuickLRU<string, { zone: string | undefined; role: string | undefined }>({
    maxSize: zonesKept,
  })

  constructor(deps: ClusterQueryDeps) {
    this.#deps = deps
    this.handlers = new Map<string, (params: unknown) => unknown>([
      ['report', () => deps.report()],
      ['reach', () => this.#measureLinks(isInMesh)],
      ['verify', (params) => deps.verify(verifyRequest.parse(params))],
      ['ping', () => ({})],
      ...Object.entries(deps.extraHandlers ?? {}),
    ])
  }

  /**
   * Calls one of `handlers` on all nodes, this one included. No node gets the call twice.
   * @returns a reply for each node on the roster, with the failed nodes last; an error if it has not replied
   */
  async queryAll(
    method: string,
    params: unknown,
    options: QueryOptions = {},
  ): Promise<ReadonlyMap<string, NodeReply>> {
    const { roster, limits, clock } = this.#deps
    const { isReport = false, limitMs = isReport ? limits().reportMs : limits().queryMs } = options
    const endMs = clock.monotonic() + limitMs
    const queryOne = (name: string) => toReply(this.#call(name, method, params, endMs, isReport))
    const nodes = () => (options.only ? roster.list().filter(options.only) : roster.list())
    // The known nodes are queried first, so that a slow datastore delays no purge.
    const pending = new Map(nodes().map(({ name }) => [name, queryOne(name)]))
    if (!isReport) await roster.refresh(limitMs)
    const names = responsiveFirst(
      nodes().map(({ name }) => name),
      (name) => roster.isResponsive(name),
    )
    const replies = names.map(async (name) => [name, await (pending.get(name) ?? queryOne(name))] as const)
    return new Map(await Promise.all(replies))
  }

  /**
   * Calls one of `handlers` on one node, with the limits of a report.
   * @throws if the node has no connection, does not reply, or replies with an error
   */
  call(name: string, method: string, params: unknown): Promise<unknown> {
    const { limits, clock } = this.#deps
    return this.#call(name, method, params, clock.monotonic() + limits().reportMs, true)
  }

  /** Returns the valid reports by the names of their nodes, and keeps their zones for `zoneOf`. */
  async reports(options: Pick<QueryOptions, 'only'> = {}): Promise<ReadonlyMap<string, NodeReport>> {
    const reports = new Map<string, NodeReport>()
    for (const [name, reply] of await this.queryAll('report', undefined, { ...options, isReport: true })) {
      const report = 'value' in reply && parseReport(name, reply.value)
      if (!report) continue
      reports.set(name, report)
      this.#zones.set(name, { zone: report.zone, role: report.role })
    }
    return reports
  }

  /** Returns the reported zones of the nodes that serve requests. */
  servingZones(): string[] {
    const nodes = this.#deps.roster.list().flatMap(({ name }) => this.#zones.get(name) ?? [])
    return [...new Set(nodes.flatMap(({ zone, role }) => (zone && role !== 'control_plane' ? zone : [])))]
  }

  /** Returns the zone of the node's last report, or else the zone of its address. */
  zoneOf({ name, address }: Pick<Member, 'name' | 'address'>): string | undefined {
    if (this.#zones.has(name)) return this.#zones.get(name)?.zone
    return this.#deps.zones?.ofAddress(isDataPlane(name) ? address : (parseAddress(address)?.host ?? ''))
  }

  /**
   * Reports the position and lag of each member. With `isReport`, it skips a datastore that is known to be
   * unreachable.
   */
  async positions(options: Pick<QueryOptions, 'isReport'> = {}): Promise<ClusterPositions> {
    const noHead = { position: 0, digest: '' }
    const skipsDatastore = options.isReport && this.#deps.isUnreachable()
    const [head, rows, reportByName] = await Promise.all([
      skipsDatastore ? noHead : this.#deps.head().catch(() => noHead),
      skipsDatastore ? [] : this.#deps.roster.read().catch(() => []),
      this.reports(),
    ])
    const rowByName = new Map(rows.map((row) => [row.name, row]))
    const sponsors = new Map(
      [...reportByName].flatMap(([by, { sponsored = [] }]) => sponsored.map((name) => [name, by] as const)),
    )
    const listed = this.#deps.members().map((member) => ({
      ...member,
      status: this.#deps.roster.shownStatus(member, rowByName.get(member.name)),
    }))
    const lastPositions = new Map(listed.map(({ name }) => [name, this.#deps.lastPosition(name)]))
    const positionOf = (name: string) =>
      reportByName.get(name)?.position ??
      Math.max(rowByName.get(name)?.applied ?? -1, lastPositions.get(name) ?? -1)
    const present = listed.filter(({ status }) => status !== 'left')
    const isAnyAhead = head !== noHead && present.some(({ name }) => positionOf(name) > head.position)
    // A member may be ahead because of a write since the read. One that is ahead of a later read too is on a
    // different log history, as after a restore. All positions must be from before that read.
    const later = isAnyAhead ? await this.#deps.head().catch(() => undefined) : undefined
    const isBeyondLog = (name: string) => later !== undefined && positionOf(name) > later.position
    // A data plane that reports a later position must not make all other nodes seem to lag.
    const newest = [...reportByName]
      .filter(([name]) => (!isDataPlane(name) || name === this.#deps.self()) && !isBeyondLog(name))
      .reduce<Stamp>((most, [, report]) => (report.position > most.position ? report : most), head)
    const isNewestKnown = head !== noHead || this.#deps.assumesNoLag === true
    const members = listed.map(({ name, address, status, life }): MemberPosition => {
      const report = reportByName.get(name)
      const row = rowByName.get(name)
      const role = isDataPlane(name) ? 'data_plane' : report && (report.role ?? 'traditional')
      const zone = this.zoneOf({ name, address })
      const position = positionOf(name)
      // A node has the position -1 until its first load.
      const applied = position < 0 ? null : position
      return {
        name,
        address: address || (report?.address ?? ''),
        status,
        applied,
        lag:
          status === 'left' || isBeyondLog(name)
            ? null
            : lagOf(applied, newest.position, isNewestKnown, report?.freshnessMs),
        freshnessMs: report?.freshnessMs ?? null,
        silentMs: row?.silentMs ?? null,
        propagationMs: report?.propagationMs ?? {},
        version: report?.version ?? null,
        uptimeMs: report?.uptimeMs ?? null,
        ...(role && { role }),
        ...(zone && { zone }),
        ...(life === sponsoredGeneration && { sponsor: sponsors.get(name) ?? null }),
        ...(report?.load && { load: report.load }),
        ...(report?.copy && { copy: report.copy }),
      }
    })
    return { head: newest.position, digest: newest.digest, members }
  }

  /** Returns the nodes that should be running: those of the mesh, and then the data planes. */
  async reachability(): Promise<readonly NodeReachability[]> {
    return (await Promise.all([this.#reachMesh(), this.#reachDataPlanes()])).flat()
  }

  /**
   * A data plane dials no member. So its one link is the round trip to this node, through its control plane.
   */
  async #reachDataPlanes(): Promise<NodeReachability[]> {
    const { roster, self } = this.#deps
    const trips = await this.#measureLinks((node) => !isInMesh(node))
    const addresses = new Map(roster.list().map(({ name, address }) => [name, address]))
    return trips.map(({ to: name, ...trip }) => ({
      name,
      address: addresses.get(name) ?? '',
      isDataPlane: true,
      links: [{ to: self(), ...trip }],
    }))
  }

  /** Returns both directions of every pair of nodes. */
  async #reachMesh(): Promise<NodeReachability[]> {
    const { roster, limits } = this.#deps
    // Twice the time, since each node pings all others first.
    const replies = await this.queryAll('reach', undefined, {
      limitMs: 2 * limits().reportMs,
      only: isInMesh,
    })
    const expected = roster.list().filter(isInMesh)
    return expected.map(({ name, address }) => {
      const reply = replies.get(name) ?? { error: unknownNode }
      const measured = 'error' in reply ? [] : links.parse(reply.value)
      const missing = 'error' in reply ? `it could not be asked: ${reply.error}` : 'it does not know it'
      const others = expected.map((node) => node.name).filter((other) => other !== name)
      return {
        name,
        address,
        links: others.map(
          (to) => measured.find((one) => one.to === to) ?? { to, roundTripMs: null, error: missing },
        ),
      }
    })
  }

  /** Returns one reply per node that should be running. */
  verify({ only, ...request }: VerifyRequest): Promise<ReadonlyMap<string, NodeReply>> {
    return this.queryAll('verify', request, {
      limitMs: request.limitMs + this.#deps.limits().reportMs,
      only: ({ name }) => only?.includes(name) ?? true,
    })
  }

  async #call(
    name: string,
    method: string,
    params: unknown,
    endMs: number,
    isReport: boolean,
  ): Promise<unknown> {
    const { self, clock } = this.#deps
    const remainingMs = () => Math.max(1, Math.round(endMs - clock.monotonic()))
    if (name === self()) {
      const reply = Promise.resolve(this.handlers.get(method)?.(params))
      return withTimeout(clock, remainingMs(), reply, () => new Error(silentNode))
    }
    const peer = await this.#waitForPeer(name, isReport ? clock.monotonic() : endMs)
    return peer.call(method, params, remainingMs())
  }

  /** Like a write, a query waits for a missing connection as long as the node may still reply. */
  async #waitForPeer(name: string, endMs: number): Promise<PushTarget> {
    const { peer, roster, members, clock } = this.#deps
    while (!peer(name) && roster.mayRespond(name) && clock.monotonic() < endMs)
      await clock.sleep(pollIntervalMs)
    const connected = peer(name)
    if (connected) return connected
    if (isDataPlane(name)) throw new Error('it has no link to a control plane')
    throw new Error(members().some((member) => member.name === name) ? 'no connection to it' : unknownNode)
  }

  /**
   * Pings the selected nodes at the same time. Shortly after its own start, this node waits for registered
   * nodes to become members (`Roster.mayRespond`). Later it does not, so a starting node counts as unknown.
   */
  async #measureLinks(only: (node: PeerAddress) => boolean): Promise<PeerRoundTrip[]> {
    const { roster, members, self, limits, clock } = this.#deps
    const endMs = clock.monotonic() + limits().reportMs
    await roster.refresh(limits().reportMs / 2)
    const others = roster.list().filter((node) => only(node) && node.name !== self())
    const measured = await Promise.all(
      others.map(async ({ name: to }) => {
        try {
          await this.#waitForPeer(to, endMs)
          const sentAt = clock.monotonic()
          await this.#call(to, 'ping', undefined, endMs, true)
          return { to, roundTripMs: clock.monotonic() - sentAt }
        } catch (error) {
          return { to, roundTripMs: null, error: describeFailure(error) }
        }
      }),
    )
    const known = new Set(members().map(({ name }) => name))
    return measured.filter(({ to }) => known.has(to))
  }
}

const unknownNode = 'this node does not know it'
const silentNode = 'it does not answer'

/** Returns undefined for an invalid report, which must not hide those of the other nodes. */
function parseReport(name: string, value: unknown): NodeReport | undefined {
  const { data } = nodeReport.safeParse(value)
  // The Admin UI links to `adminUrl`, and a data plane has no Admin API. Nor can it be a sponsor.
  if (!data || !isDataPlane(name)) return data
  return { ...data, sponsored: [], ...(data.load && { load: { ...data.load, adminUrl: null } }) }
}

async function toReply(reply: Promise<unknown>): Promise<NodeReply> {
  try {
    return { value: await reply }
  } catch (error) {
    return { error: describeFailure(error) }
  }
}

function describeFailure(error: unknown): string {
  return codeOf(error) === 'rpc-timeout' ? silentNode : describeError(error)
}
