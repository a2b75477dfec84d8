// The wire format of the call `count`, by which a data plane updates rate limit counters through its control
// plane. The counters' epoch is sent under its released name, `serverId`.
import { z } from 'zod'
import type { CountRequest, CountResult } from '../plugins/kit/limits/batch.ts'

const amount = z.number().nonnegative()
const counts = z.array(z.int().nonnegative()).max(100)

/**
 * The counts that the caller has already seen: a lower bound, from which counts that Postgres has lost are
 * restored.
 */
const floor = z.object({
  counts,
  windows: z.array(counts).max(100).exactOptional(),
  serverId: z.number(),
  /** Sent until 0.12.0, since a control plane on 0.10.0 requires it. */
  storedAt: z.number().exactOptional(),
  correctedAt: z.int().nonnegative().exactOptional(),
})

export const countRequest = z.object({
  table: z.string().max(255),
  api: z.guid(),
  identifier: z.string(),
  limits: z.array(z.number().nullable()).max(100),
  sizes: z.array(z.int().positive()).max(100).exactOptional(),
  slides: z.boolean().exactOptional(),
  at: amount.exactOptional(),
  wanted: amount,
  forced: z.number(),
  floor: floor.optional(),
  serial: z.object({ sender: z.string().max(64), number: z.int().positive() }).optional(),
  marker: z.object({ name: z.string().max(255), epoch: z.int(), number: z.int() }).optional(),
})

type WireRequest = z.output<typeof countRequest>
type WireResult = Omit<CountResult, 'epoch'> & { readonly serverId?: number | undefined }

export function encodeRequest({ floor, ...request }: CountRequest): WireRequest {
  if (!floor) return request as WireRequest
  const { epoch, ...known } = floor
  return {
    ...request,
    floor: { ...known, serverId: epoch, storedAt: Number.MAX_SAFE_INTEGER },
  } as WireRequest
}

export function decodeRequest({ floor, ...request }: WireRequest): CountRequest {
  if (!floor) return request
  const { serverId, storedAt: _, correctedAt = 0, ...known } = floor
  return { ...request, floor: { ...known, epoch: serverId, correctedAt } }
}

export function encodeResult({ epoch, ...result }: CountResult): WireResult {
  return { ...result, serverId: epoch }
}

export function decodeResult({ serverId = 0, ...result }: WireResult): CountResult {
  return { ...result, epoch: serverId }
}
