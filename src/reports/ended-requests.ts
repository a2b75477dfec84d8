// The call that ends the open requests of a consumer or a route, and its report (docs/reference/overload.md).
import { z } from 'zod'
import { count, text } from './member-types.ts'

export const ownerKinds = ['consumer', 'route'] as const

/**
 * The consumer or route whose requests are ended. One name can refer to several rows, for example a deleted
 * row and its replacement.
 */
export const requestOwner = z.object({ kind: z.enum(ownerKinds), ids: z.array(text) })
export type RequestOwner = z.infer<typeof requestOwner>

export const endedCounts = z.object({
  requests: count.describe('HTTP/1.1 and HTTP/2 requests, including gRPC calls'),
  websockets: count.describe('includes other upgraded connections'),
  connections: count.describe('connections to stream routes'),
})
export type EndedCounts = z.infer<typeof endedCounts>

/** `applied`, `nodes` and `lagging` mean the same as in the report of a write. Fields may only be added. */
export const endedReport = z.object({
  ...requestOwner.shape,
  ...endedCounts.shape,
  applied: count,
  nodes: count,
  lagging: z.array(text).describe('the nodes that have not confirmed'),
})
export type EndedReport = z.infer<typeof endedReport>

export const endTimeoutsMs = { default: 5000, min: 1000, max: 60_000 }

export function hasEnded({ requests, websockets, connections }: EndedCounts): boolean {
  return requests + websockets + connections > 0
}
