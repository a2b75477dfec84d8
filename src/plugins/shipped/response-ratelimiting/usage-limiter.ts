// Limits what responses use up, by the usage that the upstream reports in them, for both models.
import { type Period, type PerPeriod, periods } from '../../../base/calendar.ts'
import { isObject, type JsonObject } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import type { Ask, Counting, Limits } from '../../api/host.ts'
import type { AccessTools, Phases } from '../../api/plugin.ts'
import { Refusal } from '../../api/plugin.ts'
import type { PluginHeaders, PluginRequest } from '../../api/request.ts'
import type { NodeHost } from '../../api/shipped.ts'
import { isGrpcCall } from '../../kit/grpc-call.ts'
import { limitsOf } from '../../kit/limits/limits.ts'
import { PerRequest } from '../../kit/per-request.ts'

/** Higher increments are cut to this value. */
const incrementMax = 2 ** 31

export interface UsageConfig {
  /** By name. */
  readonly limits?: JsonObject | null
  readonly header_name: string | null
  readonly block_on_first_violation: boolean
}

/** Differences between the two models. */
export interface UsageRules<Config> {
  countingOf(config: Config): Counting
  /** Of all limits together. */
  subjectOf(request: PluginRequest, config: Config, tools: AccessTools): Pick<Ask, 'api' | 'identifier'>
  /** Throws unless requests pass whose usage cannot be read. */
  onFailure(error: unknown, config: Config): void
  /** Sets the headers of a limit; `increment` is what this response uses. */
  setHeaders(headers: PluginHeaders, quota: Quota, increment: number, config: Config): void
  /** Finds the header with the usage. Default: only the configured spelling counts. */
  spellingIn?(headers: PluginHeaders, name: string): string
  stop?(): Promise<void>
}

export function limitUsage<Config extends UsageConfig>(
  { pluginCounters, errorTemplates }: NodeHost,
  table: string,
  rules: UsageRules<Config>,
): Phases<Config> {
  const quotasByRequest = new PerRequest<readonly Quota[]>()
  return {
    access(request, config, tools) {
      const asks = asksOf(table, rules.subjectOf(request, config, tools), config)
      const decide = (used: readonly PerPeriod<number>[]): undefined => {
        const quotas = asks.map(({ name, ask }, i) => quotaOf(name, ask, used[i] as PerPeriod<number>))
        quotasByRequest.set(request, quotas)
        tools.explain?.(quotas.map(({ name, leastLeft }) => `${leastLeft} of ${name} left`).join(', '))
        admit(request, config, quotas)
      }
      const fail = (error: unknown): undefined => {
        rules.onFailure(error, config)
        if (!tools.explain) pluginCounters?.add('uncountedRequests')
      }
      const counting = rules.countingOf(config)
      const reads = asks.map(({ ask }) => counting.read(ask))
      const isReady = (read: (typeof reads)[number]) => !(read instanceof Promise)
      return reads.every(isReady)
        ? decide(reads as PerPeriod<number>[])
        : Promise.all(reads).then(decide, fail)
    },
    headers(response, config, request) {
      const name = config.header_name ?? ''
      const header = rules.spellingIn?.(response.headers, name) ?? name
      const increments = incrementsIn(response.headers.all(header))
      response.headers.remove(header)
      const quotas = quotasByRequest.get(request) ?? []
      const isOver = quotas.some((quota) => quota.leastLeft <= 0 && (increments.get(quota.name) ?? 0) > 0)
      for (const quota of quotas) {
        const increment = isOver ? 0 : (increments.get(quota.name) ?? 0)
        rules.setHeaders(response.headers, quota, increment, config)
        if (increment > 0) rules.countingOf(config).add(quota.ask, increment)
      }
      if (!isOver) return
      response.status = 429
      response.dropBody()
      const accept = request.incoming.headers.get('accept')
      const page = errorTemplates?.render({ message: 'API rate limit exceeded', id: request.id, accept })
      if (!page || isGrpcCall(request)) return
      response.replaceBody(Buffer.from(page.body))
      response.headers.set('Content-Type', page.type)
    },
    stop: () => rules.stop?.(),
  }
}

/** Returns the counter of each named limit. */
export function asksOf(
  table: string,
  { api, identifier }: Pick<Ask, 'api' | 'identifier'>,
  config: UsageConfig,
): { name: string; ask: Ask }[] {
  // Names contain no space, so the combination is unique.
  return namedLimits(config.limits ?? {}).map(([name, limits]) => ({
    name,
    ask: { table, api, identifier: `${name} ${identifier}`, limits },
  }))
}

const namedLimits = memoize((limits: JsonObject): readonly (readonly [name: string, Limits])[] =>
  Object.entries(limits).map(([name, each]) => [name, limitsOf(isObject(each) ? each : {})]),
)

/** Usage of one limit at the start of a request. */
export interface Quota {
  readonly name: string
  readonly ask: Ask
  /** Remaining amount per limited period; negative if exceeded. */
  readonly left: readonly (readonly [period: Period, limit: number, left: number])[]
  readonly leastLeft: number
}

function quotaOf(name: string, ask: Ask, used: PerPeriod<number>): Quota {
  const left = periods.flatMap((period) => {
    const limit = ask.limits[period]
    return limit === undefined ? [] : [[period, limit, limit - used[period]] as const]
  })
  return { name, ask, left, leastLeft: Math.min(...left.map(([, , left]) => left)) }
}

/** Reports remaining amounts to the upstream, so that it can do less work. */
function admit({ headers }: PluginRequest, config: UsageConfig, quotas: readonly Quota[]): void {
  for (const quota of quotas) {
    if (config.block_on_first_violation && quota.leastLeft <= 0) {
      throw new Refusal(429, `API rate limit exceeded for '${quota.name}'`)
    }
    headers.set(`X-RateLimit-Remaining-${quota.name}`, String(quota.leastLeft))
  }
}

/** Reports remaining amounts after this response. */
export function setLimitHeaders(headers: PluginHeaders, quota: Quota, increment: number): void {
  for (const [period, limit, left] of quota.left) {
    headers.set(`X-RateLimit-Limit-${quota.name}-${period}`, String(limit))
    headers.set(`X-RateLimit-Remaining-${quota.name}-${period}`, String(Math.max(0, left - increment)))
  }
}

/** Parses `image=1, video=3`; ignores invalid parts. */
function incrementsIn(values: readonly string[]): ReadonlyMap<string, number> {
  const increments = new Map<string, number>()
  for (const part of values.flatMap((value) => value.split(','))) {
    const [, name, digits] = /^\s*(\S+?)\s*=\s*(\d+)\s*$/.exec(part) ?? []
    if (name !== undefined) increments.set(name, Math.min(Number(digits), incrementMax))
  }
  return increments
}
