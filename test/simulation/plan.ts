// What a seed means: a world, and what is to happen in it and when. Plain data, so that a part of it can be
// left out.

import type { Random } from '../../src/base/random.ts'
import { ambushes } from './ambushes.ts'
import { between, chanceFor, pick, whole } from './chance.ts'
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

/** A fifth of the seeds have this fault. It is drawn apart, so that it does not change the other seeds. */
const refusedConnections: FaultKind = 'datastore refuses further connections'

/**
 * Something that goes wrong for a while. What is drawn decides whom it hits, by whoever is there at the time.
 */
export interface Fault {
  readonly id: number
  readonly atMs: number
  readonly forMs: number
  readonly kind: FaultKind
  /** Each in [0, 1). */
  readonly draws: readonly [number, number, number]
}

/** A write, through whichever node. */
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
  /** So many of the last nodes are data planes, and then all others are control planes. Default: none. */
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
  /** Those that may happen; undefined: what the seed says. */
  readonly faults?: readonly FaultKind[] | undefined
  readonly unrestMs?: number | undefined
}

interface FaultGroup {
  readonly name: string
  readonly faults: object
  /** Returns the chance that a plan gets these faults. */
  readonly share: (plan: Plan) => number
}

/** Nodes start, meet and load; then it begins. */
const warmUpMs = 1000
/** They come on top of a seed's other faults, and more would leave too few nodes that serve. */
const fleetFaultsMax = 3
const addedFaultsMax = 2

/** Each group draws from numbers of its own, so that a new one leaves the other faults of a seed alone. */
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
  const random = chanceFor(plan.seed, name)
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

/** Gives some writes company within a few ms, mostly on their own node, so that batches form. */
function withCrowds(plan: Plan): Plan {
  const random = chanceFor(plan.seed, 'crowds')
  const part = pick(random, [0, 0.1, 0.3])
  const companionOf = ({ atMs, draws: [node] }: Operation): Operation => ({
    ...pick(random, plan.operations),
    atMs: atMs - 8 * random.fraction(),
    draws: [random.fraction() < 0.8 ? node : random.fraction(), random.fraction(), random.fraction()],
  })
  const added = plan.operations
    .filter(() => random.fraction() < part)
    .flatMap((one) => Array.from({ length: 2 + whole(random, 4) }, () => companionOf(one)))
    .filter(({ kind }) => !kind.endsWith('past all nodes'))
    .map((one, i) => ({ ...one, id: plan.operations.length + i }))
  return { ...plan, operations: [...plan.operations, ...added].sort((a, b) => a.atMs - b.atMs) }
}

/** Adds a keyring, a machine that lacks a plugin, the faults of fleets, and a large gateway. */
function withFleet(plan: Plan, isLarge: boolean, options: PlanOptions): Plan {
  const { seed, nodes, unrestMs, operations } = plan
  const random = chanceFor(seed, 'fleet')
  const part = pick(random, [0, 0, 0.4, 0.8])
  const kinds = options.faults
    ? []
    : faultKinds.filter((kind) => isOfFleets(kind) && random.fraction() < part)
  const added = faultsOf(random, kinds, unrestMs, operations)
    .filter(({ id }) => id < fleetFaultsMax)
    .map((fault) => ({ ...fault, id: plan.faults.length + fault.id }))
  const faults = [...plan.faults, ...added].sort((a, b) => a.atMs - b.atMs)
  const missingPlugin = {
    host: hostOf(whole(random, nodes)),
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
  const random = chanceFor(seed, 'plan')
  const nodes = options.nodes ?? pick(random, [2, 3, 3, 3, 4, 5]) + (options.hybrid ? 1 : 0)
  const specs: Readonly<Record<FaultKind, FaultSpec>> = faultSpecs
  const isKept = !options.faults?.some((kind) => specs[kind].breaksRefusal)
  const isRefusing = random.fraction() < 0.25 && isKept
  const unrestMs = options.unrestMs ?? unrestOf(random)
  const copy = copySettingsOf(chanceFor(seed, 'copy'), options)
  const allowed = options.faults ?? [
    ...someFaults(random, isRefusing),
    ...(copy ? someCopyFaults(chanceFor(seed, 'copy faults')) : []),
    ...someRestoreFaults(chanceFor(seed, 'restore faults'), isRefusing),
    ...(chanceFor(seed, 'connections').fraction() < 0.2 ? [refusedConnections] : []),
  ]
  // Drawn apart, so that the other seeds stay what they were before there were routes.
  const hasRoutes = needsRoutes || chanceFor(seed, 'routes').fraction() < 0.5
  const hasTargets = !hasRoutes && chanceFor(seed, 'targets').fraction() < 0.5
  const settings = { ...settingsOf(random, isRefusing), hasRoutes, hasTargets, ...(copy && { copy }) }
  const replicaLagMs = random.fraction() < 0.3 ? between(random, 50, 800) : 0
  const clockRates = Array.from({ length: nodes }, () => 1 + (random.fraction() - 0.5) * 1e-4)
  const operations = operationsOf(chanceFor(seed, 'operations'), unrestMs, settings)
  const faults = faultsOf(chanceFor(seed, 'faults'), allowed, unrestMs, operations)
  return {
    seed,
    nodes,
    dataPlanes: options.hybrid ? 1 + whole(chanceFor(seed, 'data planes'), nodes - 1) : 0,
    settings,
    clockRates,
    replicaLagMs,
    warmUpMs,
    unrestMs,
    faults,
    operations,
  }
}

/** Mostly short, so that there are many; some stories take long. In ms. */
function unrestOf(random: Random): number {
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

/**
 * Some kinds of faults and not others, so that what they do together is seen, and what each does alone as
 * well.
 */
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
  // Nobody promises anything of a primary that comes back as an older one.
  return faultKinds.filter((kind) => !isRefusing || !(specs[kind].losesWrites || specs[kind].breaksRefusal))
}

/** A third of the seeds have some. */
function someRestoreFaults(random: Random, isRefusing: boolean): FaultKind[] {
  const part = pick(random, [0, 0, 0, 0, 0.5, 1])
  return possibleFaults(isRefusing).filter((kind) => isOfRestores(kind) && random.fraction() < part)
}

/** Half of the seeds have copies, and all that are asked for a fault that needs one. */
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

/** From being asked for a write to its commit's answer, about, in ms. */
const writeMs = 15

function faultsOf(
  random: Random,
  kinds: readonly FaultKind[],
  unrestMs: number,
  operations: readonly Operation[],
): Fault[] {
  if (kinds.length === 0) return []
  const count = 1 + whole(random, Math.ceil(unrestMs / 450))
  let beforeMs = warmUpMs
  const faults = Array.from({ length: count }, (_, id) => {
    const kind = pick(random, kinds)
    const [leastMs, mostMs] = faultSpecs[kind].forMs
    // Most are short, since it is their beginning and their end that is of interest.
    const forMs = leastMs + (mostMs - leastMs) * random.fraction() ** 2
    // Troubles seldom come alone: what one has left undone, the next one meets.
    const isNext = random.fraction() < 0.35
    const anyMs = isNext ? beforeMs + 400 * random.fraction() : warmUpMs + random.fraction() * unrestMs
    // And what breaks in the middle of a write leaves more undone than what breaks in between.
    const isAmid = random.fraction() < 0.3
    const meantMs = isAmid ? amid(operations, anyMs) + writeMs * random.fraction() : anyMs
    const atMs = Math.min(meantMs, warmUpMs + unrestMs)
    beforeMs = atMs + forMs
    return { id, atMs, forMs, kind, draws: draws(random) }
  })
  return faults.sort((a, b) => a.atMs - b.atMs)
}

/** When the first write from a time on is asked for; that time when there is none. */
function amid(operations: readonly Operation[], fromMs: number): number {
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
    // Not after that: then all is to come to rest.
    atMs = Math.min(atMs, warmUpMs + unrestMs)
    const waits = random.fraction() < 0.8
    operations.push({ id: operations.length, atMs, kind: pick(random, kinds), waits, draws: draws(random) })
  }
  return operations
}

function draws(random: Random): [number, number, number] {
  return [random.fraction(), random.fraction(), random.fraction()]
}

/** How many nodes a plan could have at once; hosts are numbered from 1. */
export function hostOf(index: number): string {
  return `10.0.0.${index + 1}`
}
