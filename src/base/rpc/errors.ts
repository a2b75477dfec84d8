// Errors of an RPC connection.
import { TroopError } from '../errors.ts'

/** The other side may have carried out the call. */
export class RpcClosed extends TroopError {
  constructor(cause?: unknown) {
    super('rpc-closed', 'the connection is closed', { cause })
  }
}

/** The call timed out. A result that arrives later is dropped. */
export class RpcTimeout extends TroopError {
  constructor(method: string, timeoutMs: number) {
    super('rpc-timeout', `no response to ${method} within ${timeoutMs} ms`)
  }
}

/** Too many calls or bytes are pending. Nothing was sent. */
export class RpcBusy extends TroopError {
  constructor(what: string) {
    super('rpc-busy', `the connection is busy: ${what}`)
  }
}

/** The other side sent an invalid frame or message, so the connection is closed. */
export class RpcProtocol extends TroopError {
  constructor(message: string, cause?: unknown) {
    super('rpc-protocol', message, { cause })
  }
}

/** The other side returned an error with this code, message and hint. */
export class RemoteError extends TroopError {
  constructor({ code, message, hint }: { code: string; message: string; hint?: string | undefined }) {
    super(code, message, { hint })
  }
}
