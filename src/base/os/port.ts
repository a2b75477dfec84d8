// Binds TCP ports.
import { once } from 'node:events'
import { type AddressInfo, createServer, isIPv6, type ListenOptions, type Server } from 'node:net'
import type { Logger } from '../logs/logger.ts'
import type { Address } from '../net/address.ts'
import type { Listener } from '../net/listener.ts'

/**
 * Opens the port of a server, and returns the bound address.
 * @throws the system's error, e.g. `EADDRINUSE`
 */
export async function listen(server: Server, options: ListenOptions, logger: Logger): Promise<Address> {
  await once(server.listen(options), 'listening')
  // E.g. no file descriptors left, which affects single connections only.
  server.on('error', (error) => logger.warn('connection not accepted', { error }))
  const { address: host, port } = server.address() as AddressInfo
  return { host, port }
}

/** Returns the options with which node:net binds a listener. */
export function bindOptions({ host, port, ipv6Only, backlog }: Listener): ListenOptions {
  return { host, port, ...(ipv6Only && isIPv6(host) && { ipv6Only }), ...(backlog && { backlog }) }
}

/**
 * Binds a port and frees it again. Returns its number.
 * @throws the same errors as `listen`
 */
export async function tryPort(options: ListenOptions): Promise<number> {
  const server = createServer()
  await once(server.listen(options), 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}

/** Returns true if `tryPort` succeeds. */
export function canBind(options: ListenOptions): Promise<boolean> {
  return tryPort(options).then(
    () => true,
    () => false,
  )
}
