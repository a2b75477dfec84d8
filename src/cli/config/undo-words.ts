// Reads the arguments of `troop undo`, and words the parts of its plan that the plan of a file lacks.
import { Errors } from '@oclif/core'
import type { UndoReport, UndoRequest } from '../../reports/undo.ts'
import { agoCell } from '../cells.ts'
import type { Paint } from '../printer.ts'

/** A longer range is told by its ends. */
const listedMax = 10

export function parseUndone(change: string, name: string | undefined): Partial<UndoRequest> {
  const [, first, last = first] = /^(\d{1,15})(?:\.\.(\d{1,15}))?$/.exec(change) ?? []
  if (first === undefined && name !== undefined) return { entity: change, name }
  if (first === undefined || name !== undefined) {
    const given = name === undefined ? change : `${change} ${name}`
    throw new Errors.CLIError(
      `Expected 10432, 10428..10432 or a kind and a name such as "route orders", got "${given}"`,
    )
  }
  const [position, until] = [Number(first), Number(last)]
  return { position: Math.min(position, until), until: Math.max(position, until) }
}

/** Names each change with its author, so that a mistyped position shows. */
export function undoneLines({ undoes }: UndoReport, nowMs: number): string[] {
  const lines = undoes.map(
    ({ position, actor, at }) =>
      `Undo of change ${position} by ${actor ?? 'someone'}, ${agoCell(nowMs - Date.parse(at))}`,
  )
  if (lines.length <= listedMax) return lines
  return lines.toSpliced(1, lines.length - 2, `Undo of ${lines.length - 2} changes between these`)
}

export function openingLines({ openings }: UndoReport, paint: Paint): string[] {
  return openings.map(({ message }) => paint('yellow', `! opens: ${message}`))
}
