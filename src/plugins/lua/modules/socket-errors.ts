// The error strings of OpenResty's sockets, which plugins compare.
import { codeOf, describeError } from '../../../base/errors.ts'

const socketErrors: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'closed',
  EPIPE: 'broken pipe',
  EHOSTUNREACH: 'no route to host',
  ETIMEDOUT: 'timeout',
}

export function describeSocketError(error: unknown): string {
  return socketErrors[codeOf(error) ?? ''] ?? describeError(error)
}
