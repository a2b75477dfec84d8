// Events about registered nodes.
import type { Row } from '../../base/json.ts'
import type { Position } from '../../base/stamp.ts'
import type { LogEvent } from '../../event-log/event.ts'

export interface NodeChange {
  readonly position: Position
  readonly old: Row | null
  readonly new: Row | null
}

export function nodeChanges(events: readonly LogEvent[]): NodeChange[] {
  return events
    .filter(({ body }) => body.includes('"nodes"'))
    .map(({ position, body }) => ({ ...JSON.parse(body), position }))
    .filter(({ entity }) => entity === 'nodes')
}

/**
 * Returns true if every node must revalidate its cache: after a registration, or when a failed member
 * returned. A registration event contains no `life` (generation) yet, since that is the event's own position
 * (migrations/core/0003_nodes.ts). A return is the only update that changes neither `life` nor `status`.
 */
export function isJoin({ old, new: row }: Pick<NodeChange, 'old' | 'new'>): boolean {
  return (row?.status === 'alive' && row.life === null) || isReturn({ old, new: row })
}

export function isReturn({ old, new: row }: Pick<NodeChange, 'old' | 'new'>): boolean {
  return row?.status === 'alive' && old?.status === 'alive' && row.life !== null && old.life === row.life
}
