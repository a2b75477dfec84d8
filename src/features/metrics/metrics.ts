// Creates the response of `GET /metrics`. Counters are read on demand, so requests pay nothing for it.

import { getHeapStatistics, type HeapInfo } from 'node:v8'
import type { Metric } from '@prometheus-io/client'
import type { Clock } from '../../base/clock.ts'
import { Histogram } from '../../base/histogram.ts'
import type { Keyring } from '../../base/keyring.ts'
import { formatAddress } from '../../base/net/address.ts'
import { openFiles, openFilesMax } from '../../base/os/open-files.ts'
import type { MemberStatus } from '../../cluster/membership/member.ts'
import type { Agent } from '../../node/agent/agent.ts'
import { LoopDelay, loopDelayBoundsMs } from '../../node/workers/loop-delay.ts'
import { SeriesTable } from '../../node/workers/series-table.ts'
import type { WorkerPool } from '../../node/workers/worker-pool.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import type { PluginCounters } from '../../plugins/api/plugin-counters.ts'
import type { HealthMonitor } from '../../proxy/balancing/health-monitor.ts'
import type { MonitoredUpstream } from '../../proxy/balancing/monitored-upstream.ts'
import type { DataPlaneList } from '../data-planes/data-plane-list.ts'
import type { ProblemMonitor } from '../problems/problem-monitor.ts'
import type { HistoryReach } from '../upkeep/history-reach.ts'
import { familyGroups } from './metric-families.ts'
import type { Family, HeapUse, MetricsSnapshot, Series, TargetState } from './metrics-snapshot.ts'
import { pluginFamilies } from './plugin-families.ts'

export interface MetricsDeps {
  readonly agent: Agent
  readonly pools: () => MetricsSnapshot['datastore']['pools']
  readonly workers: WorkerPool
  readonly permits: { readonly counts: MetricsSnapshot['permits'] }
  readonly logs: { readonly dropped: number }
  readonly upstreams: Pick<HealthMonitor, 'upstreams'>
  readonly targetLookups: MetricsSnapshot['targetLookups']
  readonly problems: Pick<ProblemMonitor, 'problems' | 'certificates'>
  readonly keyring: Keyring
  readonly history: HistoryReach
  /** Undefined unless this node is a control plane. */
  readonly dataPlanes: DataPlaneList | undefined
  /** Undefined unless this node is a data plane. */
  readonly linkCertificate: { readonly endsAtMs: number } | undefined
  readonly assumesNoLag: boolean
  /** Of the main thread. */
  readonly pluginCounters: PluginCounters
  readonly jobFailures: () => MetricsSnapshot['jobFailures']
  /** Returns the plugins for APIs, among which are the custom ones. A reload changes them. */
  readonly plugins: () => readonly Plugin[]
  readonly version: string
  /** Limit of the caches of the node and its workers. */
  readonly cacheBytesMax: number
  /** By the monotonic clock. */
  readonly startedAtMs: number
  readonly clock: Clock
}

/** Each is a series, and a gateway can have thousands. Alerts need those that end first. */
const certificatesMax = 100

export class Metrics {
  readonly #deps: MetricsDeps
  readonly #loopDelay = new Histogram(loopDelayBoundsMs)
  readonly #loop: LoopDelay
  readonly #series: SeriesTable

  constructor(deps: MetricsDeps) {
    this.#deps = deps
    this.#series = new SeriesTable(deps.clock)
    this.#loop = new LoopDelay(deps.clock, this.#loopDelay)
  }

  /** Starts to measure the event loop of this thread. */
  start(): void {
    this.#loop.start()
  }

  stop(): void {
    this.#loop.stop()
  }

  /** In Prometheus' text format, version 0.0.4. */
  async text(): Promise<string> {
    // Awaited first, so that all other values are from the same moment.
    const [workers, history, dataPlanes = []] = await Promise.all([
      this.#workerHeaps(),
      this.#deps.history.read(),
      this.#deps.dataPlanes?.listForScrape(),
      this.#deps.workers.collectSeries(this.#series),
    ])
    const heaps = { agent: heapUse([getHeapStatistics()]), workers }
    return exposition({ ...this.#read(), heaps, history, dataPlanes }, pluginFamilies(this.#deps.plugins()))
  }

  #read(): Omit<MetricsSnapshot, 'heaps' | 'history' | 'dataPlanes'> {
    const { agent, pools, workers, upstreams, problems, version, cacheBytesMax, startedAtMs, clock } =
      this.#deps
    const { cluster, catalog } = agent
    return {
      version,
      name: cluster.name,
      uptimeMs: clock.monotonic() - startedAtMs,
      proxy: workers.counters(),
      subjects: workers.subjectCounts(),
      targetLookups: this.#deps.targetLookups,
      targets: [...upstreams.upstreams].flatMap(statesOf),
      hasStreamListener: workers.streamListeners.length > 0,
      closedRows: problems.problems.filter(({ closes }) => closes).length,
      isKeyringInactive: !this.#deps.keyring.isEmpty && !this.#deps.keyring.active,
      certificates: problems.certificates.slice(0, certificatesMax),
      linkCertificateEndsAtMs: this.#deps.linkCertificate?.endsAtMs,
      jobFailures: this.#deps.jobFailures(),
      plugins: pluginCountsOf(workers.pluginCounters(), this.#deps.pluginCounters),
      series: this.#series,
      permits: this.#deps.permits.counts,
      droppedLines: this.#deps.logs.dropped,
      cacheBytesMax,
      workers: { ...workers.state, deaths: workers.deaths, hangs: workers.hangs },
      caches: { node: catalog.counters, workers: workers.cacheCounters() },
      filter: catalog.filter,
      applied: agent.position,
      head: cluster.headPosition,
      assumesNoLag: this.#deps.assumesNoLag,
      freshnessMs: cluster.freshnessMs,
      propagation: cluster.propagation.histograms,
      followed: agent.followed,
      eventsPruned: agent.eventsPruned,
      lostChanges: agent.lostChanges?.count ?? 0,
      copy: agent.copyState,
      members: countStatuses(cluster.members()),
      cluster: cluster.counts(),
      datastore: { reachable: agent.reachability.reachable, pools: pools() },
      files: { open: openFiles(), max: openFilesMax() },
      residentBytes: process.memoryUsage.rss(),
      cpuMicroseconds: process.cpuUsage(),
      loopDelay: { agent: this.#loopDelay, workers: workers.loopDelay() },
    }
  }

  /** Undefined if a worker does not respond, since the sum would be wrong. */
  async #workerHeaps(): Promise<HeapUse | undefined> {
    try {
      return heapUse(await this.#deps.workers.heaps())
    } catch {
      return undefined
    }
  }
}

/**
 * Includes families without series.
 * @param custom  the families of custom plugins
 */
export async function exposition(snapshot: MetricsSnapshot, custom: readonly Family[] = []): Promise<string> {
  // Imported on demand, to keep the start short.
  const { Registry } = await import('@prometheus-io/client')
  const registry = new Registry()
  const shipped = familyGroups.flatMap(({ families }) => families)
  for (const family of [...shipped, ...custom]) registry.registerMetric(metricOf(family, snapshot))
  return registry.metrics()
}

/**
 * The library's metrics count for themselves. This object provides the part that `Registry` uses, which is
 * less than its type requires.
 */
function metricOf({ name, type, help, read, isInMs }: Family, snapshot: MetricsSnapshot): Metric<string> {
  const unit = isInMs ? 1 : 1000
  const get = () => ({
    name,
    type,
    help,
    values: read(snapshot).flatMap((series) => valuesOf(name, series, unit)),
  })
  return { name, type, help, get } as unknown as Metric<string>
}

interface Value {
  readonly metricName: string
  readonly labels: Readonly<Record<string, string | number>>
  readonly value: number
}

/** @param unitMs  histograms are measured in ms */
function valuesOf(name: string, { labels, value }: Series, unitMs: number): readonly Value[] {
  if (value === undefined) return []
  if (typeof value === 'number') return [{ metricName: name, labels, value }]
  const { bounds, counts, sum } = value
  let below = 0
  const buckets = counts.map((count, i) => {
    const boundMs = bounds[i]
    const le = boundMs === undefined ? '+Inf' : boundMs / unitMs
    below += count
    return { metricName: `${name}_bucket`, labels: { ...labels, le }, value: below }
  })
  return [
    ...buckets,
    { metricName: `${name}_sum`, labels, value: sum / unitMs },
    { metricName: `${name}_count`, labels, value: below },
  ]
}

function statesOf(upstream: MonitoredUpstream): readonly TargetState[] {
  return upstream.targets.flatMap(({ target: { target }, health, addresses }) => {
    const common = { upstream: upstream.name, target: String(target) }
    if (addresses.length === 0) return [{ ...common, address: '', health }]
    return addresses.map(({ ip, port, health }) => ({
      ...common,
      address: formatAddress({ host: ip, port }),
      health,
    }))
  })
}

function countStatuses(members: readonly { readonly status: MemberStatus }[]): Record<MemberStatus, number> {
  const counts: Record<MemberStatus, number> = { alive: 0, leaving: 0, left: 0, failed: 0 }
  for (const { status } of members) counts[status]++
  return counts
}

function heapUse(heaps: readonly HeapInfo[]): HeapUse {
  const sum = (read: (heap: HeapInfo) => number) => heaps.reduce((sum, heap) => sum + read(heap), 0)
  return {
    usedBytes: sum((heap) => heap.used_heap_size),
    sizeBytes: sum((heap) => heap.total_heap_size),
    externalBytes: sum((heap) => heap.external_memory),
  }
}

/** The main thread counts nothing but unhandled errors. */
function pluginCountsOf(workers: PluginCounters, agent: PluginCounters): MetricsSnapshot['plugins'] {
  return { ...workers.all(), unhandledErrors: workers.get('unhandledErrors') + agent.get('unhandledErrors') }
}
