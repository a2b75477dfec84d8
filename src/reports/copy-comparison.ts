// The steps in which `troop cluster verify` compares each node's local copy (its on-disk replica of the
// configuration) with Postgres. These schemas are sent between nodes, so fields may only be added.
import { z } from 'zod'

/** Where a step begins: after this id in this table. */
export const copyCursor = z.object({ entity: z.string(), after: z.string().nullable() })
export type CopyCursor = z.infer<typeof copyCursor>

/** The result of one node, for one step or for all. */
export const copyComparisonResult = z.object({
  /** The rows that were compared. */
  rows: z.int(),
  /** The number of rows that differed, by table. */
  wrong: z.record(z.string(), z.int()),
  /** Why a part of the copy, or all of it, was not compared. */
  obstacle: z.string().exactOptional(),
})
export type CopyComparisonResult = z.infer<typeof copyComparisonResult>

export function notCompared(reason: string): CopyComparisonResult {
  return { rows: 0, wrong: {}, obstacle: reason }
}

export const copyStepRequest = z.object({
  /** Undefined for the first step. */
  from: copyCursor.optional(),
  /** These nodes have dropped out, and are not queried. */
  skipped: z.array(z.string()),
  limitMs: z.number().nonnegative(),
})
export type CopyStepRequest = z.infer<typeof copyStepRequest>

export const copyStep = z.object({
  /** Undefined after the last step. */
  next: copyCursor.optional(),
  /** The rows that were read from Postgres. */
  rows: z.int(),
  /** The result of each node, by node name. */
  verdicts: z.record(z.string(), z.union([z.object({ error: z.string() }), copyComparisonResult])),
})
export type CopyStep = z.infer<typeof copyStep>
