// The transport of a node's connections in the simulated network. Every peer that reaches it counts as having
// the cluster key.
import type { Duplex } from 'node:stream'
import { codeOf } from '../../src/base/errors.ts'
import { type Address, formatAddress } from '../../src/base/net/address.ts'
import { NothingListens, PeerUnreachable } from '../../src/cluster/errors.ts'
import type { StreamLayer } from '../../src/cluster/transport/mesh-transport.ts'
import type { Network } from './network.ts'
import type { Process } from './process.ts'

export interface SimulatedWireOptions {
  readonly network: Network
  readonly process: Process
  readonly listen: Address
}

export class SimulatedWire implements StreamLayer {
  readonly #options: SimulatedWireOptions
  readonly #waiting = new Map<string, Duplex>()
  #close: (() => void) | undefined

  constructor(options: SimulatedWireOptions) {
    this.#options = options
  }

  get unauthenticated(): number {
    return this.#waiting.size
  }

  async listen({ onStream }: Parameters<StreamLayer['listen']>[0]): Promise<Address> {
    const { network, process, listen } = this.#options
    this.#close = network.listen(listen, {
      process,
      accept: (stream, from) => {
        this.#waiting.set(from, stream)
        onStream(stream, from)
      },
    })
    return listen
  }

  connect(
    address: Address,
    { onOpened, onFailed }: Parameters<StreamLayer['connect']>[1],
  ): { abort(): void } {
    const { network, process, listen } = this.#options
    const where = formatAddress(address)
    return network.connect(process, listen.host, address, {
      opened: onOpened,
      failed: (error) =>
        onFailed(
          codeOf(error) === 'ECONNREFUSED' ? new NothingListens(where) : new PeerUnreachable(where, error),
        ),
    })
  }

  rekey(): void {}

  keyStateOf(): 'first' {
    return 'first'
  }

  markAuthenticated(from: string): boolean {
    return this.#waiting.delete(from)
  }

  async stop(): Promise<void> {
    this.#close?.()
    for (const stream of this.#waiting.values()) stream.destroy()
    this.#waiting.clear()
  }
}
