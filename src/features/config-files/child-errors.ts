// Passes errors from the configuration child process to the node. An IPC message keeps an error's code but
// not its class, and the node needs the class to distinguish a busy or full datastore from one that rejects
// the files.
import { describeError, TroopError } from '../../base/errors.ts'
import type { CallFailure } from '../../base/threads/thread-rpc.ts'
import { DatastoreError, isBusy, NoFreeConnection, ServerFull } from '../../datastore/postgres/errors.ts'
import { asWriteOutage } from '../../datastore/postgres/gate.ts'

/** These codes exist only between the two processes. */
const full = 'server-full'
const busy = 'server-busy'
const diskFull = 'server-disk-full'

/** Returns the error that the child process throws in place of `error`. */
export function encodeError(error: unknown): unknown {
  const code = ipcCodeOf(error)
  return code ? Object.assign(new Error(describeError(error)), { code }) : error
}

function ipcCodeOf(error: unknown): string | undefined {
  const condition = asWriteOutage(error)?.condition
  if (condition === 'full') return diskFull
  if (error instanceof ServerFull) return full
  return isBusy(error) || condition === 'locked' ? busy : undefined
}

export function decodeError({ code, message, hint }: CallFailure): Error {
  if (code === full) return new ServerFull()
  if (code === diskFull) return new DatastoreError(message, undefined, '53100')
  if (code === busy) return new NoFreeConnection(message)
  return code === undefined ? new Error(message) : new TroopError(code, message, { hint })
}
