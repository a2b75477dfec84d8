// The plan that follows from a simulation seed: a cluster, and which faults and writes happen in it and when.
// It is plain data, so that shrinking can omit parts of it.

import type { Random } from '../../src/base/random.ts'
import { ambushes } from './ambushes.ts'
import { between, pick, randomFor, randomInteger } from './chance.ts'
import { copyFaults } from './copy-faults.ts'
import { crowdFaults } from './crowd-faults.ts'
import { type FaultKind, type FaultSpec, faultKinds, faultSpecs } from './faults.ts'
import { fleetFaults } from './fleet-faults.ts'
import { lagFaults } from './lag-faults.ts'
import type { CopySettings, NodeSettings } from './node.ts'
import { phantomFaults } from './phantom-row.ts'
import { restoreFaults } from './restore-faults.ts'
import { routeWeights } from './routes.ts'
import { sponsorFaults } from './sponsor-faults.ts'
import { tamperFaults } from './tamper-faults.ts'
import { targetWeights } from './targets.ts'
import { type OperationKind, operationWeights } from './workload.ts'

/**
 * A fifth of the seeds have this fault. It is drawn separately, so that it does not change the other seeds.
 */
const refusedConnections: FaultKind = 'datastore refuses further connections'

/**
 * A fault that lasts for a while. Its random numbers (`draws`) select its victims among the nodes that exist
 * at that time.
 */
export interface Fault {
  readonly id: number
  readonly atMs: number
  readonly forMs: number
  readonly kind: FaultKind
  /** Random numbers, each in [0, 1). */
  readonly draws: readonly [number, number, number]
}

/** A write, through any node. */
export interface Operation {
  readonly id: number
  readonly atMs: number
  readonly kind: OperationKind
  readonly waits: boolean
  readonly draws: readonly [number, number, number]
}

export interface Plan {
  readonly seed: number
  readonly nodes: number
  /** This many of the last nodes are data planes, and then all others are control planes. Default: none. */
  readonly dataPlanes?: number
  readonly settings: NodeSettings
  /** Whether clocks of nodes drift and are set. */
  readonly clockRates: readonly number[]
  readonly replicaLagMs: number
  readonly warmUpMs: number
  /** For how long faults begin and writes are made. */
  readonly unrestMs: number
  readonly faults: readonly Fault[]
  readonly operations: readonly Operation[]
}

export interface PlanOptions {
  readonly seed: number
  readonly nodes?: number | undefined
  /** True to make some of the nodes data planes. */
  readonly hybrid?: boolean | undefined
  /** True to leave out fleets and crowds, so that a seed keeps a history that a test relies on. */
  readonly plain?: boolean | undefined
  /** The faults that may happen. If undefined, the seed decides. */
  readonly faults?: readonly FaultKind[] | undefined
  readonly unrestMs?: number | undefined
}

interface FaultGroup {
  readonly name: string
  readonly faults: object
  /** Returns the probability that a plan gets these faults. */
  readonly share: (plan: Plan) => number
}

/** The time in which nodes start, connect and load, before faults and writes begin. */
const warmUpMs = 1000
/** Fleet faults come on top of a seed's other faults, and more would leave too few nodes that serve. */
const fleetFaultsMax = 3
const addedFaultsMax = 2

/**
 * Each group draws from its own random stream, so that a new group leaves the other faults of a seed alone.
 */
const addedGroups: readonly FaultGroup[] = [
  { name: 'faults of crowds', faults: crowdFaults, share: () => 0.4 },
  {
    name: 'faults of sponsors',
    faults: sponsorFaults,
    share: ({ dataPlanes, settings }) => (dataPlanes && settings.copy ? 0.7 : 0),
  },
  { name: 'tampering', faults: tamperFaults, share: ({ settings }) => (settings.copy ? 0.4 : 0) },
  {
    name: 'lags',
    faults: lagFaults,
    share: ({ dataPlanes, settings }) => (dataPlanes && settings.copy ? 0.3 : 0),
  },
  { name: 'phantom rows', faults: phantomFaults, share: ({ settings }) => (settings.copy ? 0.2 : 0) },
]

export function planOf(options: PlanOptions): Plan {
  if (options.plain) return plainPlanOf(options, false)
  // A large seed is costly, so it is not drawn: any hundred seeds in a row have exactly one.
  const isLarge = options.seed % 100 === 20
  const plan = withCrowds(withFleet(plainPlanOf(options, isLarge), isLarge, options))
  return withTickets(options.faults ? plan : addedGroups.reduce(withFaults, plan))
}

function withFaults(plan: Plan, { name, faults, share }: FaultGroup): Plan {
  const random = randomFor(plan.seed, name)
  const kinds = random.fraction() < share(plan) ? (Object.keys(faults) as FaultKind[]) : []
  const added = faultsOf(random, kinds, plan.unrestMs, plan.operations)
    .filter(({ id }) => id < addedFaultsMax)
    .map((fault) => ({ ...fault, id: plan.faults.length + fault.id }))
  return { ...plan, faults: [...plan.faults, ...added].sort((a, b) => a.atMs - b.atMs) }
}

/** Clients that give up write tickets, which nodes otherwise know only in hybrid mode. */
function withTickets(plan: Plan): Plan {
  const hasTickets = plan.faults.some(({ kind }) => kind.endsWith('a client gives up'))
  return { ...plan, settings: { ...plan.settings, hasTickets } }
}

/** Adds further writes to some writes within a few ms, mostly on their own node, so that batches form. */
function withCrowds(plan: Plan): Plan {
  const random = randomFor(plan.seed, 'crowds')
  const part = pick(random, [0, 0.1, 0.3])
  const companionOf = ({ atMs, draws: [node] }: Operation): Operation => ({
    ...pick(random, plan.operations),
    atMs: atMs - 8 * random.fraction(),
    draws: [random.fraction() < 0.8 ? node : random.fraction(), random.fraction(), random.fraction()],
  })
  const added = plan.operations
    .filter(() => random.fraction() < part)
    .flatMap((one) => Array.from({ length: 2 + randomInteger(random, 4) }, () => companionOf(one)))
    .filter(({ kind }) => !kind.endsWith('past all nodes'))
    .map((one, i) => ({ ...one, id: plan.operations.length + i }))
  return { ...plan, operations: [...plan.operations, ...added].sort((a, b) => a.atMs - b.atMs) }
}

/** Adds a keyring, a machine that lacks a plugin, the faults of fleets, and a large gateway. */
function withFleet(plan: Plan, isLarge: boolean, options: PlanOptions): Plan {
  const { seed, nodes, unrestMs, operations } = plan
  const random = randomFor(seed, 'fleet')
  const part = pick(random, [0, 0, 0.4, 0.8])
  const kinds = options.faults
    ? []
    : faultKinds.filter((kind) => isOfFleets(kind) && random.fraction() < part)
  const added = faultsOf(random, kinds, unrestMs, operations)
    .filter(({ id }) => id < fleetFaultsMax)
    .map((fault) => ({ ...fault, id: plan.faults.length + fault.id }))
  const faults = [...plan.faults, ...added].sort((a, b) => a.atMs - b.atMs)
  const missingPlugin = {
    host: hostOf(randomInteger(random, nodes)),
    name: pick(random, ['key-auth', 'request-termination']),
  }
  const settings = {
    ...(isLarge ? enlarged(plan.settings) : plan.settings),
    isSealed: faults.some(({ kind }) => isOfFleets(kind)) && random.fraction() < 0.7,
    ...(plan.settings.hasRoutes && random.fraction() < 0.25 && { missingPlugin }),
  }
  return { ...plan, settings, faults }
}

function enlarged({ copy, ...settings }: NodeSettings): NodeSettings {
  const roomyCopy = copy && { copy: { ...copy, pageRows: 300, queueBytesMax: 10_000_000 } }
  return { ...settings, ...roomyCopy, isLarge: true, cacheBytes: 10_000_000 }
}

function plainPlanOf(options: PlanOptions, needsRoutes: boolean): Plan {
  const { seed } = options
  const random = randomFor(seed, 'plan')
  const nodes = options.nodes ?? pick(random, [2, 3, 3, 3, 4, 5]) + (options.hybrid ? 1 : 0)
  const specs: Readonly<Record<FaultKind, FaultSpec>> = faultSpecs
  const isKept = !options.faults?.some((kind) => specs[kind].breaksRefusal)
  const isRefusing = random.fraction() < 0.25 && isKept
  const unrestMs = options.unrestMs ?? faultPeriodOf(random)
  const copy = copySettingsOf(randomFor(seed, 'copy'), options)
  const allowed = options.faults ?? [
    ...someFaults(random, isRefusing),
    ...(copy ? someCopyFaults(randomFor(seed, 'copy faults')) : []),
    ...someRestoreFaults(randomFor(seed, 'restore faults'), isRefusing),
    ...(randomFor(seed, 'connections').fraction() < 0.2 ? [refusedConnections] : []),
  ]
  // Drawn separately, so that the other seeds stay as they were before routes were added.
  const hasRoutes = needsRoutes || randomFor(seed, 'routes').fraction() < 0.5
  const hasTargets = !hasRoutes && randomFor(seed, 'targets').fraction() < 0.5
  const settings = { ...settingsOf(random, isRefusing), hasRoutes, hasTargets, ...(copy && { copy }) }
  const replicaLagMs = random.fraction() < 0.3 ? between(random, 50, 800) : 0
  const clockRates = Array.from({ length: nodes }, () => 1 + (random.fraction() - 0.5) * 1e-4)
  const operations = operationsOf(randomFor(seed, 'operations'), unrestMs, settings)
  const faults = faultsOf(randomFor(seed, 'faults'), allowed, unrestMs, operations)
  return {
    seed,
    nodes,
    dataPlanes: options.hybrid ? 1 + randomInteger(randomFor(seed, 'data planes'), nodes - 1) : 0,
    settings,
    clockRates,
    replicaLagMs,
    warmUpMs,
    unrestMs,
    faults,
    operations,
  }
}

/**
 * Returns the duration of the fault period, in ms. It is mostly short, so that many seeds can run, but some
 * scenarios need a long one.
 */
function faultPeriodOf(random: Random): number {
  return 1200 + 6800 * random.fraction() ** 3
}

function settingsOf(random: Random, isRefusing: boolean): NodeSettings {
  return {
    workers: pick(random, [1, 2]),
    heartbeatIntervalMs: pick(random, [1000, 1000, 500, 4000]),
    ackTimeoutMs: pick(random, [1000, 1000, 300, 2000]),
    timing: { probeIntervalMs: pick(random, [250, 500, 1000, 1000]) },
    purgeOnJoin: pick(random, ['all', 'all', 'self'] as const),
    maxStalenessMs: isRefusing ? pick(random, [2000, 3000, 5000]) : pick(random, [undefined, 3000]),
    onStale: isRefusing ? 'refuse' : 'serve',
    ttlSeconds: 60,
    cacheBytes: pick(random, [1_000_000, 1_000_000, 8_000, 4_000]),
    minPositionWaitMs: pick(random, [1000, 200]),
    keepEvents: pick(random, [1_000_000, 30]),
  }
}

/** Picks a subset of the fault kinds, so that seeds cover both combinations of faults and single kinds. */
function someFaults(random: Random, isRefusing: boolean): FaultKind[] {
  const part = pick(random, [0, 0.15, 0.3, 0.6])
  const possible = possibleFaults(isRefusing).filter(
    (kind) =>
      !needsCopy(kind) &&
      !isOfRestores(kind) &&
      !isOfFleets(kind) &&
      !addedGroups.some(({ faults }) => kind in faults) &&
      kind !== refusedConnections,
  )
  const chosen = possible.filter(() => random.fraction() < part)
  const ambush = pick(random, possible.filter(isAmbush))
  const isOneMore = part > 0 && random.fraction() < 0.5 && !chosen.includes(ambush)
  return isOneMore ? [...chosen, ambush] : chosen
}

function possibleFaults(isRefusing: boolean): FaultKind[] {
  const specs: Readonly<Record<FaultKind, FaultSpec>> = faultSpecs
  // There are no guarantees if a primary comes back with older data.
  return faultKinds.filter((kind) => !isRefusing || !(specs[kind].losesWrites || specs[kind].breaksRefusal))
}

/** A third of the seeds have restore faults. */
function someRestoreFaults(random: Random, isRefusing: boolean): FaultKind[] {
  const part = pick(random, [0, 0, 0, 0, 0.5, 1])
  return possibleFaults(isRefusing).filter((kind) => isOfRestores(kind) && random.fraction() < part)
}

/** Half of the seeds have local copies, as do all seeds for which a fault that needs a copy is requested. */
function copySettingsOf(random: Random, { faults = [], hybrid }: PlanOptions): CopySettings | undefined {
  if (
    random.fraction() < 0.5 &&
    !faults.some(
      (kind) => kind in { ...copyFaults, ...sponsorFaults, ...tamperFaults, ...lagFaults, ...phantomFaults },
    )
  )
    return undefined
  const settings = {
    start: pick(random, ['counted', 'counted', 'counted', 'always'] as const),
    smallRowsMax: pick(random, [0, 0, 2, 1000]),
    pageRows: pick(random, [2, 1000]),
    queueBytesMax: pick(random, [1_000_000, 1_000_000, 6000]),
    waitsAtStart: random.fraction() < 0.7,
    machinesWithout: pick(random, [0, 0, 0, 1]),
  }
  // A page must fit into the queue, as it does by default. Only data planes issue enough rows to exceed it.
  const isTight = hybrid && settings.queueBytesMax < 1_000_000
  return isTight ? { ...settings, pageRows: Math.min(settings.pageRows, 10) } : settings
}

function someCopyFaults(random: Random): FaultKind[] {
  const specs: Readonly<Record<FaultKind, FaultSpec>> = faultSpecs
  const part = pick(random, [0.3, 0.6, 1])
  return faultKinds
    .filter(needsCopy)
    .filter((kind) => random.fraction() < (specs[kind].isLong ? part / 3 : part))
}

function needsCopy(kind: FaultKind): boolean {
  return Object.hasOwn(copyFaults, kind)
}

function isOfRestores(kind: FaultKind): boolean {
  return Object.hasOwn(restoreFaults, kind)
}

function isOfFleets(kind: FaultKind): boolean {
  return Object.hasOwn(fleetFaults, kind)
}

function isAmbush(kind: FaultKind): boolean {
  return Object.hasOwn(ambushes, kind)
}

/** The approximate time from a write request to the response to its commit, in ms. */
const writeMs = 15

function faultsOf(
  random: Random,
  kinds: readonly FaultKind[],
  unrestMs: number,
  operations: readonly Operation[],
): Fault[] {
  if (kinds.length === 0) return []
  const count = 1 + randomInteger(random, Math.ceil(unrestMs / 450))
  let beforeMs = warmUpMs
  const faults = Array.from({ length: count }, (_, id) => {
    const kind = pick(random, kinds)
    const [leastMs, mostMs] = faultSpecs[kind].forMs
    // Most faults are short, since their beginning and their end are the interesting parts.
    const forMs = leastMs + (mostMs - leastMs) * random.fraction() ** 2
    // Faults often follow each other closely, so that one hits the unfinished recovery from another.
    const isNext = random.fraction() < 0.35
    const anyMs = isNext ? beforeMs + 400 * random.fraction() : warmUpMs + random.fraction() * unrestMs
    // A fault in the middle of a write leaves more unfinished work than one between writes.
    const isAmid = random.fraction() < 0.3
    const meantMs = isAmid ? nextWriteMs(operations, anyMs) + writeMs * random.fraction() : anyMs
    const atMs = Math.min(meantMs, warmUpMs + unrestMs)
    beforeMs = atMs + forMs
    return { id, atMs, forMs, kind, draws: draws(random) }
  })
  return faults.sort((a, b) => a.atMs - b.atMs)
}

/** Returns the time of the first write at or after `fromMs`, or `fromMs` if there is none. */
function nextWriteMs(operations: readonly Operation[], fromMs: number): number {
  return operations.find(({ atMs }) => atMs >= fromMs)?.atMs ?? fromMs
}

function operationsOf(
  random: Random,
  unrestMs: number,
  { ackTimeoutMs, hasRoutes, hasTargets }: NodeSettings,
): Operation[] {
  const operations: Operation[] = []
  const weights = {
    ...operationWeights,
    ...(hasRoutes && routeWeights),
    ...(hasTargets && targetWeights),
  }
  const kinds = Object.entries(weights).flatMap(([kind, weight]) =>
    Array.from({ length: weight }, () => kind as OperationKind),
  )
  const gapMs = pick(random, [80, 150, 400])
  for (let atMs = warmUpMs; atMs < warmUpMs + unrestMs; ) {
    // In bursts, with pauses in which everything can settle.
    atMs += random.fraction() < 0.1 ? between(random, 0, 2 * ackTimeoutMs) : random.fraction() * 2 * gapMs
    // No writes follow the fault period, so that the cluster can settle.
    atMs = Math.min(atMs, warmUpMs + unrestMs)
    const waits = random.fraction() < 0.8
    operations.push({ id: operations.length, atMs, kind: pick(random, kinds), waits, draws: draws(random) })
  }
  return operations
}

function draws(random: Random): [number, number, number] {
  return [random.fraction(), random.fraction(), random.fraction()]
}

/** Returns the address of a machine. Hosts are numbered from 1. */
export function hostOf(index: number): string {
  return `10.0.0.${index + 1}`
}
