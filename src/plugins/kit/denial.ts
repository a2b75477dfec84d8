import type { InternalRequest } from '../api/internal-request.ts'
import { Refusal } from '../api/plugin.ts'

/**
 * Returns a rejection, and records its reason for `troop failures`.
 * @param reason  for the operator. It must not quote the request.
 */
export function deny(request: InternalRequest, status: number, message: string, reason = message): Refusal {
  request.denial = { message: reason, consumer: undefined, isProven: false }
  return new Refusal(status, message)
}
