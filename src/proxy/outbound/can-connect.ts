// Finds out whether a host accepts connections, without sending it anything.
import net, { type LookupFunction } from 'node:net'
import type { Address } from '../../base/net/address.ts'

/** A host that drops the attempt delays the next check of its SRV records by this time. */
const timeoutMs = 2000

/** Tries the addresses of the host one after another, as an upstream connection does. Never rejects. */
export function canConnect({ host, port }: Address, lookup: LookupFunction): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>()
  const socket = net.connect({ host, port, lookup, timeout: timeoutMs }).unref()
  socket.once('connect', () => resolve(true))
  socket.once('timeout', () => resolve(false))
  socket.on('error', () => resolve(false))
  return promise.finally(() => socket.destroy())
}
