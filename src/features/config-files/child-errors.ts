// Takes errors from the configuration's process to the node. A message keeps the code of an error, but not
// its class, and a start needs the class to tell a busy datastore from one that rejects the files.
import { describeError, TroopError } from '../../base/errors.ts'
import type { CallFailure } from '../../base/threads/thread-rpc.ts'
import { isBusy, NoFreeConnection, ServerFull } from '../../datastore/postgres/errors.ts'
import { asRefusalOfWrites } from '../../datastore/postgres/gate.ts'

/** These codes exist only between the two processes. */
const full = 'server-full'
const busy = 'server-busy'

/** Returns the error that the child process throws in place of `error`. */
export function encodeError(error: unknown): unknown {
  if (!isBusy(error) && asRefusalOfWrites(error)?.condition !== 'locked') return error
  return Object.assign(new Error(describeError(error)), { code: error instanceof ServerFull ? full : busy })
}

export function decodeError({ code, message, hint }: CallFailure): Error {
  if (code === full) return new ServerFull()
  if (code === busy) return new NoFreeConnection(message)
  return code === undefined ? new Error(message) : new TroopError(code, message, { hint })
}
