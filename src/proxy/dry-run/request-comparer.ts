// Resolves a copy of a request with the current and with a planned configuration. Both sides are dry runs, so
// only the change can make them differ.
//
// A guard is a plugin that can reject a request.
import { Readable } from 'node:stream'
import { threadCpuMs } from '../../base/clock.ts'
import type { Row } from '../../base/json.ts'
import { Refusal } from '../../plugins/api/plugin.ts'
import { type ShippedPhases, traitsKey } from '../../plugins/api/shipped.ts'
import { referenceTo } from '../../reports/reference.ts'
import type { MessageDifference, PlannedUpstream } from '../../reports/shadow-report.ts'
import { streamOf } from '../http/buffered-body.ts'
import { unusableRowOf } from '../http/errors.ts'
import { minPositionHeader } from '../http/field-names.ts'
import type { Client, IncomingRequest } from '../http/request.ts'
import type { PluginChains, PluginStep } from '../pipeline/plugin-chains.ts'
import type { ProxyRequest } from '../pipeline/proxy-request.ts'
import type { RequestResolver, Resolution } from '../pipeline/request-resolver.ts'
import type { BodySample } from './body-samples.ts'
import { type Configured, DryRun, type DryRunDeps, roleOf } from './dry-run.ts'
import { compareMessages } from './message-comparison.ts'
import {
  type Difference,
  describeDifference,
  differsByChance,
  isGuard,
  isRejection,
  kindOf,
  nameOf,
  type Side,
  stepsNotIn,
  unseenEdits,
} from './side-difference.ts'
import { canServe } from './upstream-capacity.ts'
import type { ValidatorResult } from './validator-results.ts'

export interface SampledRequest {
  readonly incoming: IncomingRequest
  /** The copy of the body, which only validators get. */
  readonly sample: BodySample | undefined
}

export interface ComparedRequest {
  readonly difference: Difference | undefined
  /** The names of the plugins whose outcome is unknown. */
  readonly unknown: readonly string[]
  /**
   * The names of the plugins with an unknown outcome that the change adds to the request, and that can reject
   * it.
   */
  readonly unjudged: readonly string[]
  /** The ids of the new and changed limits that would count the request. */
  readonly limits: readonly string[]
  /** The ids of the request's routes on both sides. */
  readonly routes: readonly string[]
  /** The results of the validators that the change adds to the request, and that can reject it. */
  readonly validations: readonly ValidatorResult[]
  /** The name of the request's planned route. */
  readonly routeName: string | null
}

export interface Planned extends Configured {
  readonly upstreams: ReadonlyMap<string, PlannedUpstream>
  /** The current and the planned rows of the validators that change. Without any, no bodies are copied. */
  readonly validators: readonly Row[]
}

/** A pattern that takes longer for one request would block the worker for all requests. */
const slowMs = 100

export class RequestComparer {
  readonly #dryRun: DryRun
  readonly #client: Client
  readonly #routeChains: PluginChains
  readonly #current: RequestResolver
  readonly #planned: RequestResolver
  readonly #plan: Planned
  readonly #outbound: DryRunDeps['outbound']

  constructor(
    { host, plugins: [routes, apis], connect, outbound }: DryRunDeps,
    current: Configured,
    planned: Planned,
  ) {
    const dryRun = new DryRun(host, 'shadow')
    const chains = [dryRun.chainsOf(routes, undefined), dryRun.chainsOf(apis, undefined)] as const
    this.#dryRun = dryRun
    this.#client = { abortSignal: new AbortController().signal, parseMemory: host.memory }
    this.#routeChains = chains[0]
    this.#current = connect(current, ...chains).resolver
    this.#planned = connect(planned, ...chains).resolver
    this.#plan = planned
    this.#outbound = outbound
  }

  /** Lets a validator read its document, which would otherwise use up the time for comparisons. */
  async prepare(validator: Row): Promise<void> {
    for (const { phases, config } of this.#routeChains.buildChain([validator], this.#plan.tables.vaults)
      .steps)
      await (phases as ShippedPhases).prepare?.(config)
  }

  /** Returns undefined if the request cannot be compared now. Calls must not overlap. */
  async compare(sampled: SampledRequest): Promise<ComparedRequest | undefined> {
    this.#dryRun.skippedPlugins.clear()
    const sides = await this.#resolveBoth(sampled)
    if (!sides) return undefined
    const [before, planned] = sides
    const after = this.#losesTargets(before, planned) ? withoutTarget(planned) : planned
    const differs = await this.#compareMessages(before, after, sampled)
    const kind = kindOf(before, after, differs, this.#plan.tables)
    const newGuards = stepsNotIn(after.guards, before.guards)
    const limits = newGuards.filter(({ plugin }) => plugin[traitsKey]?.allowance)
    const isServed = after.shown.status === null
    return {
      difference: kind && {
        ...describeDifference(kind, before, after, sampled.incoming),
        ...(differs && { differs }),
      },
      unknown: [...before.unknown, ...after.unknown].map(nameOf),
      unjudged: isServed
        ? stepsNotIn(after.unknown, before.unknown)
            .filter((step) => mayFail(step, after))
            .map(nameOf)
        : [],
      limits: isServed ? limits.map(({ row }) => String(row.id)) : [],
      routes: [before, after].flatMap(({ shown }) => shown.route?.id ?? []),
      validations: after.validations.filter(
        ({ step }) => newGuards.includes(step) && !after.unknown.includes(step),
      ),
      routeName: after.shown.route?.name ?? after.shown.route?.id ?? null,
    }
  }

  get #copiesBodies(): boolean {
    return this.#plan.validators.length > 0
  }

  async #resolveBoth(sampled: SampledRequest): Promise<readonly [Side, Side] | undefined> {
    const before = await this.#resolve(this.#current, sampled)
    let after = await this.#resolve(this.#planned, sampled)
    // The first request also compiles patterns and waits for rows, so only a second slow run counts.
    if (after.isSlow) after = await this.#resolve(this.#planned, sampled)
    if (before.isUndecided || after.isUndecided) return undefined
    if (before.shown.status !== after.shown.status) {
      // A credential may have expired or changed between the two sides.
      const again = await this.#resolve(this.#current, sampled)
      if (again.shown.status !== before.shown.status) return undefined
    }
    const { skippedPlugins } = this.#dryRun
    const uncertainPlugin = isRejection(after)
      ? uncertainRejectingPlugin(before)
      : evaluatedOnlyBefore(before, after)
    if (!uncertainPlugin || skippedPlugins.has(uncertainPlugin)) return [before, after]
    skippedPlugins.add(uncertainPlugin)
    return this.#resolveBoth(sampled)
  }

  #losesTargets(before: Side, after: Side): boolean {
    if (!before.upstream || !after.upstream || differsByChance(before, after)) return false
    if (after.request?.substitute) return false
    const [now, next] = [before.upstream.host, after.upstream.host]
    const live = (name: string) => this.#outbound.upstreamNamed?.(name)
    return canServe(live(now)) && !canServe(live(next), this.#plan.upstreams.get(next))
  }

  async #compareMessages(
    before: Side,
    after: Side,
    sampled: SampledRequest,
  ): Promise<MessageDifference | undefined> {
    if (before.shown.status !== after.shown.status || differsByChance(before, after)) return undefined
    let found = compareMessages(before, after)
    if (found.headers.length + found.response_headers.length > 0)
      found = compareMessages(before, after, await this.#resolve(this.#current, sampled))
    const parts = [...found.parts, ...(after.upstream ? unseenEdits(before, after) : [])]
    if (after.upstream && this.#plan.upstreams.has(after.upstream.host)) parts.push('targets')
    return parts.length + found.headers.length + found.response_headers.length > 0
      ? { ...found, parts }
      : undefined
  }

  async #resolve(resolver: RequestResolver, sampled: SampledRequest): Promise<Side> {
    const onBodyRead = (bytesMax: number) => {
      const isKnown = sampled.sample?.body || (bytesMax === 0 && sampled.sample?.hasContent)
      if (!isKnown || !this.#dryRun.isValidating) this.#dryRun.failBodyRead()
    }
    const startMs = threadCpuMs()
    const resolution = await resolver.resolve(copyOf(sampled), { ...this.#client, onBodyRead })
    const isSlow = threadCpuMs() - startMs > slowMs
    const { request, steps, response, error } = resolution
    const deciding = steps.filter((step) => roleOf(step) !== 'harmless' || step.plugin.foresees)
    return {
      ...resolution,
      ...destinationOf(resolution),
      guards: steps.filter(isGuard),
      unknown: deciding.filter((step) => request && this.#isUnknown(request, step)),
      validations: request ? steps.flatMap((step) => this.#validationOf(request, step) ?? []) : [],
      isUndecided:
        response?.status === 503 && !!error && !(error instanceof Refusal) && !unusableRowOf(error),
      isSlow,
    }
  }

  #isUnknown(request: ProxyRequest, step: PluginStep): boolean {
    const { body, headers } = request.incoming
    // Only the end of a body without a length shows whether it is too large.
    if (nameOf(step) === 'request-size-limiting' && body && !headers.has('content-length')) return true
    // A run that copies bodies counts the skipped bodies separately, since a few of them do not make the
    // validator's result unknown.
    if (this.#copiesBodies && this.#dryRun.validationOf(request, step)) return false
    return !step.plugin.foresees || this.#dryRun.of(request, step).outcome === 'unknown'
  }

  #validationOf(request: ProxyRequest, step: PluginStep): ValidatorResult | undefined {
    const result = this.#dryRun.validationOf(request, step)
    if (!result) return undefined
    const lacksBody = this.#dryRun.of(request, step).outcome === 'unknown'
    // A validator may report the failed read as a violation.
    const { violation, ...subject } = result
    return { ...(lacksBody ? subject : result), step, lacksBody }
  }
}

/** Plugins keep their state by the request's object, so each side needs its own. */
function copyOf({ incoming, sample }: SampledRequest): IncomingRequest {
  const headers = incoming.headers.copy()
  // A wait for a log position that never arrives would block all comparisons.
  headers.remove(minPositionHeader)
  // Without a complete copy, one byte shows that the body is not empty.
  const body = incoming.body && (sample ? streamOf(sample.body ?? Buffer.of(0)) : new Readable())
  return { ...incoming, headers, body, trailers: () => [] }
}

function destinationOf({
  match,
  request,
  response,
  plugin,
}: Resolution): Pick<Side, 'shown' | 'address' | 'upstream'> {
  const service = request?.service
  const upstream =
    request && !response && (service || !request.substitute) ? match?.upstreamOf(request) : undefined
  const isServed = upstream || request?.substitute
  const gatewayResponse =
    response ?? (request && !isServed ? match?.dialect.withoutUpstream(request) : undefined)
  return {
    shown: {
      route: match?.subject.id ? referenceTo(match.subject) : null,
      service: service ? referenceTo(service) : null,
      status: gatewayResponse?.status ?? null,
      plugin: plugin ?? null,
    },
    address: service
      ? `${service.protocol}://${service.host}:${service.port}${service.path ?? '/'}`
      : undefined,
    upstream,
  }
}

function withoutTarget(side: Side): Side {
  return { ...side, upstream: undefined, shown: { ...side.shown, status: 503, lacks_target: true } }
}

/**
 * Returns the name of a plugin that rejects the copy, but may allow the real request. An earlier plugin with
 * an unknown outcome may provide the consumer or the header that it needs.
 */
function uncertainRejectingPlugin(side: Side): string | undefined {
  const rejecting = isRejection(side) ? side.guards.find((step) => nameOf(step) === side.plugin) : undefined
  return rejecting && side.unknown.some(({ order }) => order < rejecting.order)
    ? nameOf(rejecting)
    : undefined
}

/**
 * Returns the name of a changed guard that could be evaluated only on the current side. Its headers would
 * otherwise seem to be lost.
 */
function evaluatedOnlyBefore(before: Side, after: Side): string | undefined {
  if (!before.upstream || !after.upstream) return undefined
  const evaluated = before.guards.filter((step) => !before.unknown.includes(step)).map(nameOf)
  return stepsNotIn(after.unknown, before.guards)
    .map(nameOf)
    .find((name) => evaluated.includes(name))
}

/** An error in the Lua of a template fails the request, and so can a server that replaces the service. */
function mayFail(step: PluginStep, { request }: Side): boolean {
  const replacesService = request?.substitute?.plugin === nameOf(step)
  return isGuard(step) || replacesService || step.plugin[traitsKey]?.runsLua?.(step.config) === true
}
