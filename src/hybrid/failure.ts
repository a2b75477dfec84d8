// Encodes datastore errors for a data plane. The kind of error is preserved, so that the data plane behaves
// like a node with Postgres. The cause is dropped, since it reveals the server and its user.
import { z } from 'zod'
import { codeOf, describeError, TroopError } from '../base/errors.ts'
import { RpcProtocol } from '../base/rpc/errors.ts'
import {
  DatastoreAway,
  DatastoreError,
  DatastoreUnusable,
  NoFreeConnection,
  OutcomeUnknown,
} from '../datastore/postgres/errors.ts'

/** Wire format: fields may only be added. */
export const failure = z.object({
  code: z.string(),
  /** Only set for messages that HTTP responses may contain too. */
  message: z.string().optional(),
  condition: z.string().optional(),
  sqlState: z.string().optional(),
  isBusy: z.boolean().optional(),
})
export type Failure = z.infer<typeof failure>

/** Troop's triggers raise it with a message about versions and node names (migrations/gateway/0002). */
const unmetRequirement = '55000'

export function encodeFailure(error: unknown): Failure {
  const code = codeOf(error) ?? 'internal'
  if (error instanceof DatastoreUnusable) return { code, message: error.message, condition: error.condition }
  if (error instanceof DatastoreError && error.sqlState === unmetRequirement)
    return { code, sqlState: error.sqlState, message: describeError(error.cause) }
  if (error instanceof DatastoreError)
    return { code, sqlState: error.sqlState, isBusy: error instanceof NoFreeConnection }
  const isPublic = error instanceof RpcProtocol || (error instanceof TroopError && error.expose)
  return isPublic ? { code, message: error.message } : { code }
}

export function decodeFailure({ code, message, condition, sqlState, isBusy }: Failure): Error {
  if (condition) return new DatastoreUnusable(condition as DatastoreUnusable['condition'], String(message))
  if (code === 'datastore-away')
    return new DatastoreAway(undefined, 'the control plane cannot reach Postgres')
  if (code === 'outcome-unknown') return new OutcomeUnknown(undefined)
  if (isBusy) return new NoFreeConnection('the control plane has no free connection to Postgres')
  if (code === 'rpc-protocol' || (sqlState && message))
    return new DatastoreError(`the control plane rejected the call: ${message}`, undefined, sqlState)
  if (message) return new TroopError(code, message, { expose: true })
  return new DatastoreError(`the call failed on the control plane (${sqlState ?? code})`, undefined, sqlState)
}
