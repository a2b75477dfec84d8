// Shows links and buttons that change something, unless the token may not.
import type { ComponentChildren } from 'preact'
import type { Kind } from '../kinds.ts'
import { canWriteKind } from '../state/rights.ts'

interface ForWritersProps {
  /** Of the rows that would change. Default: any. */
  readonly kind?: Kind
  readonly children: ComponentChildren
}

export function ForWriters({ kind, children }: ForWritersProps) {
  return canWriteKind(kind) ? children : null
}
