// The unit that gets a fair share of a worker (pipeline/fair-share.ts).
import type { NamedRow } from '../../model/entity-rows.ts'
import type { SubjectKind } from './subject-counters.ts'

/** A service, an API of Kong 0.8, or a route without a service. */
export interface Holder {
  readonly kind: SubjectKind
  readonly row: NamedRow
}

/** Returns words such as `service orders`. */
export function holderName({ kind, row }: Holder): string {
  return `${kind === 'api' ? 'API' : kind} ${row.name ?? row.id}`
}
