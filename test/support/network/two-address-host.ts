// Makes a host name resolve, within this process, to two addresses for a local server. The first accepts
// connections and never responds, like the host of a hung process. The second is the server's real address,
// 127.0.0.1.
import dns from 'node:dns'
import { syncBuiltinESMExports } from 'node:module'
import { createServer, type LookupFunction, type Socket } from 'node:net'
import { nextEvent } from '../wait.ts'

export const twoAddressHostName = 'twins.test'

const addresses = ['127.0.0.2', '127.0.0.1'].map((address) => ({ address, family: 4 }))

export class TwoAddressHost {
  readonly port: number
  readonly #first = Promise.withResolvers<void>()
  readonly #second = Promise.withResolvers<never>()
  readonly #sockets: Socket[] = []
  readonly #systemLookup = dns.lookup
  readonly #server = createServer((socket) => {
    if (this.#sockets.push(socket.on('error', () => {})) === 1) this.#first.resolve()
    else this.#second.reject(new Error('a connection has gone to the first address again'))
  })

  private constructor(port: number) {
    this.port = port
    this.#second.promise.catch(() => undefined)
  }

  static async start(port: number): Promise<TwoAddressHost> {
    const twins = new TwoAddressHost(port)
    await nextEvent(twins.#server.listen(port, '127.0.0.2'), 'listening')
    const system = dns.lookup as LookupFunction
    const lookup: LookupFunction = (name, options, done) =>
      name === twoAddressHostName ? void setImmediate(done, null, addresses) : system(name, options, done)
    Object.assign(dns, { lookup })
    syncBuiltinESMExports()
    return twins
  }

  /** Resolves when the hanging address has a connection. */
  get hung(): Promise<void> {
    return this.#first.promise
  }

  /** Rejects when the hanging address gets a second connection. */
  get hungAgain(): Promise<never> {
    return this.#second.promise
  }

  stop(): void {
    Object.assign(dns, { lookup: this.#systemLookup })
    syncBuiltinESMExports()
    for (const socket of this.#sockets) socket.destroy()
    this.#server.close()
  }
}
