// Connects nodes by TCP and TLS, with the cluster's key.
import type { Duplex } from 'node:stream'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { type Address, formatAddress } from '../../base/net/address.ts'
import { UnresponsiveAddresses } from '../../base/net/unresponsive-addresses.ts'
import { NothingListens, PeerUnreachable, PeerUntrusted } from '../errors.ts'
import { HandshakePort } from './handshake-port.ts'
import { type ClusterKey, type ClusterKeys, parseKeys } from './keys.ts'
import {
  type KeyState,
  MeshTransport,
  type MeshTransportOptions,
  type StreamLayer,
} from './mesh-transport.ts'
import { addressOf, PendingHandshakes } from './pending-handshakes.ts'
import { connectPsk, createDialContext, createPskServer, isPsk, isTrustFailure } from './tls.ts'

export interface TlsStreamLayerOptions {
  /** Port 0 lets the system choose. */
  readonly listen: Address
  /** Returns the configured keys; call `renewConnections` after a change. Default: the datastore's secret. */
  readonly keys?: (() => ClusterKeys) | undefined
  readonly clock: Clock
  readonly logger: Logger
}

export type TlsTransportOptions = Omit<MeshTransportOptions, 'streams'> & TlsStreamLayerOptions

/** Lets the system detect dead idle peers. Probes usually find them earlier. */
const keepAliveMs = 15_000

export class TlsTransport extends MeshTransport {
  constructor(options: TlsTransportOptions) {
    super({ ...options, streams: new TlsStreamLayer(options) })
  }
}

class TlsStreamLayer implements StreamLayer {
  readonly #options: TlsStreamLayerOptions
  readonly #pending: PendingHandshakes
  readonly #port: HandshakePort
  readonly #silent: UnresponsiveAddresses
  readonly #dialContext = createDialContext()
  /** The id of the key with which each stream was opened. */
  readonly #keyIds = new WeakMap<Duplex, string>()
  /** Empty until the secret is known. */
  #datastoreKeys: readonly ClusterKey[] = []
  #handlers: Parameters<StreamLayer['listen']>[0] | undefined

  constructor(options: TlsStreamLayerOptions) {
    this.#options = options
    this.#silent = new UnresponsiveAddresses(options.clock)
    this.#pending = new PendingHandshakes(options.clock, (reason, from) =>
      this.#handlers?.onRefused(reason, from),
    )
    const handshakes = createPskServer(() => this.#keys, {
      onTrusted: (socket, key) => {
        this.#keyIds.set(socket, key.id)
        this.#handlers?.onStream(socket, addressOf(socket))
      },
      onRefused: (socket, reason) => {
        const from = addressOf(socket)
        // Evicted connections were counted before.
        if (this.#pending.remove(from)) this.#handlers?.onRefused(reason, from)
      },
    })
    const keepAlive = { keepAlive: true, keepAliveInitialDelay: keepAliveMs }
    this.#port = new HandshakePort(handshakes, this.#pending, keepAlive)
  }

  rekey(secrets: readonly string[]): void {
    if (!this.#options.keys) this.#datastoreKeys = parseKeys(secrets)
  }

  keyStateOf(stream: Duplex): KeyState {
    const index = this.#keys.findIndex(({ id }) => id === this.#keyIds.get(stream))
    if (index < 0) return 'removed'
    return index === 0 ? 'first' : 'accepted'
  }

  get #keys(): readonly ClusterKey[] {
    return this.#options.keys?.() ?? this.#datastoreKeys
  }

  get unauthenticated(): number {
    return this.#pending.size
  }

  async listen(handlers: Parameters<StreamLayer['listen']>[0]): Promise<Address> {
    this.#handlers = handlers
    return await this.#port.listen(this.#options.listen, this.#options.logger)
  }

  connect(
    address: Address,
    { onOpened, onFailed }: Parameters<StreamLayer['connect']>[1],
  ): { abort(): void } {
    const where = formatAddress(address)
    const key = this.#keys[0] as ClusterKey
    const { lookup, onSilent } = this.#silent.dial()
    const socket = connectPsk({ ...address, lookup }, key, this.#dialContext)
    this.#keyIds.set(socket, key.id)
    socket.once('error', (error) => onFailed(dialError(where, error)))
    socket.once('secureConnect', () => {
      if (isPsk(socket) && this.keyStateOf(socket) !== 'removed') onOpened(socket)
      else onFailed(new PeerUntrusted(where))
    })
    return {
      abort() {
        onSilent()
        socket.destroy()
      },
    }
  }

  markAuthenticated(from: string): boolean {
    return this.#pending.remove(from)
  }

  stop(): Promise<void> {
    return this.#port.stop()
  }
}

function dialError(where: string, error: Error): Error {
  if (codeOf(error) === 'ECONNREFUSED') return new NothingListens(where)
  return isTrustFailure(error) ? new PeerUntrusted(where, error) : new PeerUnreachable(where, error)
}
