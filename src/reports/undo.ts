// Changes that are to be taken back, and the effect, as the Admin API and the command line report them. Members are only
// ever added.
import { z } from 'zod'
import { configurationReport, configurationRequest } from './configuration-change.ts'

const position = z.int().min(0)

export const undoRequest = z
  .strictObject({
    /** Any position of the change, or of the first change of a range. */
    position: position.exactOptional(),
    /** The undo is refused unless the log has this digest at `position`. */
    digest: z
      .string()
      .regex(/^[0-9a-f]{64}$/, 'expected 64 lower-case hex digits')
      .exactOptional(),
    /** Any position of the last change of a range. */
    until: position.exactOptional(),
    /** With `name`, in place of `position`: the last change of this entity. For example `routes`. */
    entity: z.string().min(1).exactOptional(),
    /** Its name or id. */
    name: z.string().min(1).exactOptional(),
    /** Agrees to the `openings` of the plan. */
    allow_opening: z.boolean().default(false),
    ...configurationRequest.pick({ message: true, planned_at: true, timeout_ms: true }).shape,
  })
  .refine(
    ({ position, until, entity, name }) =>
      position === undefined
        ? entity !== undefined && name !== undefined && until === undefined
        : entity === undefined && name === undefined,
    { path: ['position'], message: 'expected either a position, or an entity and its name' },
  )
  .refine(({ position, digest }) => digest === undefined || position !== undefined, {
    path: ['digest'],
    message: 'a digest needs a position',
  })
  .refine(({ position = 0, until = position }) => until >= position, {
    path: ['until'],
    message: 'a range cannot end before it begins',
  })
export type UndoRequest = z.infer<typeof undoRequest>

/** Both ends belong to it. */
export interface UndoRange {
  readonly position: number
  readonly until?: number
  /** Of the log at `position`, if the caller knows it. */
  readonly digest?: string
}

/** `change 10432`, or `the range 10428..10432` */
export function nameOfRange({ position, until = position }: UndoRange): string {
  return until === position ? `change ${position}` : `the range ${position}..${until}`
}

const undoneChange = z.object({
  /** Of its last event. */
  position: z.number(),
  actor: z.string().nullable(),
  /** UTC, as ISO 8601. */
  at: z.string(),
})
export type UndoneChange = z.infer<typeof undoneChange>

/** A part of an undo that can let requests pass that are refused now. */
const opening = z.object({
  /** `guard` or `credential`. */
  kind: z.string(),
  entity: z.string(),
  id: z.string(),
  label: z.string(),
  /** A whole clause: `plugin key-auth on route orders is deleted`. */
  message: z.string(),
})
export type Opening = z.infer<typeof opening>

export const undoReport = configurationReport.extend({
  /** The changes that are taken back, the oldest first. */
  undoes: z.array(undoneChange),
  openings: z.array(opening),
})
export type UndoReport = z.infer<typeof undoReport>
