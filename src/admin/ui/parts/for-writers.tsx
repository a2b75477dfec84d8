// Shows links and buttons that change something, unless the token can only read.
import type { ComponentChildren } from 'preact'
import { canWrite } from '../state/rights.ts'

export function ForWriters({ children }: { readonly children: ComponentChildren }) {
  return canWrite.value ? children : null
}
