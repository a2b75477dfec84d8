// A real request, as described by a link from the list of rejected requests. Its actual outcome takes
// priority over a simulation, which lacks its headers and cannot account for connections and limits.

import type { ExplainedPlugin, RequestExplanation } from '../../../reports/request-explanation.ts'
import type { RequestFailure } from '../../../reports/request-failure.ts'
import { notifyOnly, shed } from '../../../reports/request-record.ts'
import type { PageLocation } from '../state/page-location.ts'

export interface RealRequest extends RequestFailure {
  readonly at: number | undefined
  /** The id of the matched route. */
  readonly route: string | null
  readonly isInvalid: boolean
}

/** Returns undefined for a request that was entered by hand. */
export function realRequestOf({
  at,
  got,
  by,
  reason,
  address,
  route,
  crowded_by,
  violation,
}: PageLocation['query']): RealRequest | undefined {
  if (!got) return undefined
  return {
    at: /^\d{1,15}$/.test(at ?? '') ? Number(at) : undefined,
    status: Number(got),
    plugin: by ?? null,
    reason: reason ?? null,
    address: address ?? null,
    route: route ?? null,
    isInvalid: violation !== undefined,
    ...(crowded_by && { crowded_by }),
  }
}

/** False if the simulation takes another route, or lacks the plugin that ended the real request. */
export function tookSamePath({ route, plugins }: RequestExplanation, real: RealRequest): boolean {
  const hasPlugin = real.plugin === null || plugins.some(({ name }) => name === real.plugin)
  return hasPlugin && (route?.id ?? null) === real.route
}

/**
 * Returns the simulation, corrected so that it ends where the real request did. Both must have taken the same
 * path.
 */
export function withRealOutcome(explanation: RequestExplanation, real: RealRequest): RequestExplanation {
  const isForwarded = real.reason === notifyOnly
  const stopsAt = isForwarded ? -1 : explanation.plugins.findIndex(({ name }) => name === real.plugin)
  const plugins = explanation.plugins.map((plugin, i): ExplainedPlugin => {
    if (real.reason === shed) return { ...plugin, outcome: 'skipped', reason: null }
    if (i === stopsAt) return { ...plugin, outcome: 'refuses' }
    return plugin.outcome === 'passes' ? plugin : { ...plugin, outcome: 'passes', reason: null }
  })
  const endsAlike =
    explanation.status === real.status && explanation.plugins[stopsAt]?.outcome === plugins[stopsAt]?.outcome
  // The simulation lacks the headers, query and body, so it may violate another rule.
  const message = endsAlike && !real.isInvalid ? explanation.message : null
  return {
    ...explanation,
    plugins,
    status: isForwarded ? null : real.status,
    message,
    target: real.address,
    url: null,
  }
}
