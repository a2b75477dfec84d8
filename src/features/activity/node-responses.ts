// Turns a node's counts into its part of `GET /cluster/traffic/responses`, which `--watch` reads.
import { addCounts, noCounts } from '../../admin/history/response-tally.ts'
import type { OpenCounts } from '../../proxy/stats/open-counts.ts'
import { type Counts, type CountsEntry, figuresOf, slowerThan } from '../../proxy/stats/traffic-counts.ts'
import type { ResponseCounts, Responses } from '../../reports/cluster-activity.ts'
import { slowMs, type Variant } from '../../reports/traffic-terms.ts'
import type { ActivityReply } from './node-activity.ts'

export function responsesOfNode(reply: ActivityReply<'responses'>): Responses {
  const { seconds, all, unrouted, routes, variants, diverted = [], open = [] } = reply
  const openAt = (variant: Variant) => open.filter((counts) => counts.variant === variant)
  return {
    seconds,
    all: responsesOf(all),
    unrouted,
    routes: byRoute(routes, open),
    ...((variants || diverted.length > 0 || open.some(({ variant }) => variant)) && {
      variants: {
        canary: byRoute(variants?.canary ?? [], openAt('canary'), diverted),
        original: byRoute(variants?.original ?? [], openAt('original')),
      },
    }),
  }
}

function byRoute(
  finished: readonly CountsEntry[],
  open: readonly OpenCounts[],
  diverted: readonly (readonly [id: string, count: number])[] = [],
): Responses['routes'] {
  const sums: Record<string, ResponseCounts> = {}
  const add = (id: string, counts: Partial<ResponseCounts>) => {
    sums[id] = addCounts(sums[id] ?? noCounts, { ...noCounts, ...counts })
  }
  for (const [id, counts] of finished) add(id, { ...responsesOf(counts), slow: slowerThan(counts, slowMs) })
  for (const [id, count] of diverted) add(id, { diverted: count })
  for (const counts of open) add(counts.route, counts)
  return sums
}

function responsesOf(counts: Counts): ResponseCounts {
  const { requests, errors, client_errors } = figuresOf(counts, [])
  return { requests, errors, client_errors }
}
