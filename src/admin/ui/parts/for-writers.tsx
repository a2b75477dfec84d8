// Renders links and buttons that change something only if the token has write permission.
import type { ComponentChildren } from 'preact'
import type { Kind } from '../kinds.ts'
import { canWriteKind } from '../state/rights.ts'

interface ForWritersProps {
  /** The kind of the rows that would change. Default: any. */
  readonly kind?: Kind
  readonly children: ComponentChildren
}

export function ForWriters({ kind, children }: ForWritersProps) {
  return canWriteKind(kind) ? children : null
}
