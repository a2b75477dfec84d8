// The call that ends the open requests of a consumer or a route, and its report (docs/reference/overload.md).
import { z } from 'zod'

export const ownerKinds = ['consumer', 'route'] as const

/**
 * The owner whose requests end. One name can stand for several rows, for example a deleted one and its
 * successor.
 */
export const requestOwner = z.object({ kind: z.enum(ownerKinds), ids: z.array(z.string()) })
export type RequestOwner = z.infer<typeof requestOwner>

export const endedCounts = z.object({
  /** Over HTTP/1.1 and HTTP/2, gRPC calls included. */
  requests: z.int(),
  /** With other upgraded connections. */
  websockets: z.int(),
  /** Of stream routes. */
  connections: z.int(),
})
export type EndedCounts = z.infer<typeof endedCounts>

/** `applied`, `nodes` and `lagging` mean the same as in the report of a write. Fields may only be added. */
export const endedReport = z.object({
  ...requestOwner.shape,
  ...endedCounts.shape,
  applied: z.int(),
  nodes: z.int(),
  lagging: z.array(z.string()),
})
export type EndedReport = z.infer<typeof endedReport>

export const endTimeoutsMs = { default: 5000, min: 1000, max: 60_000 }

export function hasEnded({ requests, websockets, connections }: EndedCounts): boolean {
  return requests + websockets + connections > 0
}
