// Finds the subject of a limit: the requests of one subject are counted together.
import type { TypedRequest } from '../../api/shipped.ts'

/** A request without the chosen subject falls back to the next. */
export const subjects = ['consumer', 'credential', 'ip'] as const
export type Subject = (typeof subjects)[number]

type Caller = Pick<TypedRequest, 'consumer' | 'credential' | 'clientAddress'>

/** Returns the ID of the subject, or the client's address. */
export function addressOr({ consumer, credential, clientAddress }: Caller, limitBy: Subject): string {
  if (limitBy === 'consumer' && typeof consumer?.id === 'string') return consumer.id
  if (limitBy !== 'ip' && typeof credential?.id === 'string') return credential.id
  return clientAddress
}
