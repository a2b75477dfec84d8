// Changes that are to be taken back, and the effect, as the Admin API and the command line report them.
// Members are only ever added.
import { z } from 'zod'
import { isStorable } from '../base/text.ts'
import { configurationReport, configurationRequest, moment } from './configuration-change.ts'

const position = z.int().min(0)
/** An empty one would choose all changes. */
const filter = z.string().min(1).refine(isStorable, 'has a character that cannot be stored')

export const undoRequest = z
  .strictObject({
    /** Any position of the change, or of the first change of a range. */
    position: position.exactOptional(),
    /** The undo is refused unless the log has this digest at `position`. */
    digest: z
      .string()
      .regex(/^[0-9a-f]{64}$/, 'expected 64 lower-case hex digits')
      .exactOptional(),
    /** Any position of the last change of a range. With `since`, it can be a time. */
    until: moment.exactOptional(),
    /** In place of `position`: the changes after this, as the history lists them. */
    since: moment.exactOptional(),
    /** With `since` or `position`: only the changes of this author, see admin/history/authors.ts. */
    actor: filter.exactOptional(),
    /** With `since` or `position`: only the changes of a row that has all these tags. */
    tags: z.array(filter).min(1).exactOptional(),
    /** With `name`, in place of `position`: the last change of this entity. For example `routes`. */
    entity: z.string().min(1).exactOptional(),
    /** Its name or id. */
    name: z.string().min(1).exactOptional(),
    /** Agrees to the `openings` of the plan. */
    allow_opening: z.boolean().default(false),
    ...configurationRequest.pick({ message: true, planned_at: true, timeout_ms: true }).shape,
  })
  .refine(
    ({ position, since, until, actor, tags, entity, name }) =>
      position === undefined && since === undefined
        ? entity !== undefined && name !== undefined && (until ?? actor ?? tags) === undefined
        : (entity ?? name) === undefined && (position === undefined || since === undefined),
    { path: ['position'], message: 'expected either a position, or since, or an entity and its name' },
  )
  .refine(({ since, until }) => typeof until !== 'string' || since !== undefined, {
    path: ['until'],
    message: 'a time needs since',
  })
  .refine(({ digest, actor, tags }) => digest === undefined || (actor ?? tags) === undefined, {
    path: ['digest'],
    message: 'a digest cannot be combined with a filter',
  })
  .refine(({ position, digest }) => digest === undefined || position !== undefined, {
    path: ['digest'],
    message: 'a digest needs a position',
  })
  .refine(({ position = 0, until = position }) => typeof until === 'string' || until >= position, {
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
  /** The positions of the changes that a filter has chosen. The other changes of the range stay. */
  readonly only?: readonly number[]
}

/** `change 10432`, `the range 10428..10432` or `3 changes of the range 10428..10432` */
export function nameOfRange({ position, until = position, only }: UndoRange): string {
  if (until === position) return `change ${position}`
  return `${only ? `${only.length} changes of ` : ''}the range ${position}..${until}`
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
  /** `guard` for a plugin, a route or a service, and `credential` for a row that a guard may read. */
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
