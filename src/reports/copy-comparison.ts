// The steps in which `troop cluster verify` compares the local copies of all nodes with Postgres.
// Wire format: members are only ever added.
import { z } from 'zod'

/** A step begins behind this id of this table. */
export const copyCursor = z.object({ entity: z.string(), after: z.string().nullable() })
export type CopyCursor = z.infer<typeof copyCursor>

/** The result of one node, for one step or for all. */
export const copyVerdict = z.object({
  /** The rows that were compared. */
  rows: z.int(),
  /** The number of rows that differed, by table. */
  wrong: z.record(z.string(), z.int()),
  /** Why a part of the copy, or all of it, was not compared. */
  obstacle: z.string().exactOptional(),
})
export type CopyVerdict = z.infer<typeof copyVerdict>

export function notCompared(obstacle: string): CopyVerdict {
  return { rows: 0, wrong: {}, obstacle }
}

export const copyStepRequest = z.object({
  /** Undefined for the first step. */
  from: copyCursor.optional(),
  /** These nodes have dropped out, and are not asked. */
  skipped: z.array(z.string()),
  limitMs: z.number().nonnegative(),
})
export type CopyStepRequest = z.infer<typeof copyStepRequest>

export const copyStep = z.object({
  /** Undefined after the last step. */
  next: copyCursor.optional(),
  /** The rows that were read from Postgres. */
  rows: z.int(),
  /** By node. */
  verdicts: z.record(z.string(), z.union([z.object({ error: z.string() }), copyVerdict])),
})
export type CopyStep = z.infer<typeof copyStep>
