// The unit that gets a fair share of a worker (pipeline/fair-share.ts).
import type { NamedRow } from '../../model/entity-rows.ts'
import type { SubjectKind } from './subject-counters.ts'

/** A service, a Kong 0.8 API, or a route without a service. */
export interface ShareHolder {
  readonly kind: SubjectKind
  readonly row: NamedRow
}

/** Returns a label such as `service orders`. */
export function holderName({ kind, row }: ShareHolder): string {
  return `${kind === 'api' ? 'API' : kind} ${row.name ?? row.id}`
}
