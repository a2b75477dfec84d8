// Opens the links of a data plane: mutual TLS 1.3, perhaps through a proxy, and a cause for each failure.
import { isIP, type LookupFunction } from 'node:net'
import type { Duplex } from 'node:stream'
import {
  checkServerIdentity,
  connect,
  createSecureContext,
  type SecureContext,
  type TLSSocket,
} from 'node:tls'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { type Address, formatAddress } from '../../base/net/address.ts'
import { UnresponsiveAddresses } from '../../base/net/unresponsive-addresses.ts'
import type { StreamLayer } from '../../cluster/transport/mesh-transport.ts'
import type { OutgoingProxy } from '../../plugins/kit/http/outgoing-proxy.ts'
import { LinkFailed } from '../errors.ts'
import { linkProtocol, readGreeting } from './greeting.ts'
import { OpenSockets } from './open-sockets.ts'
import type { Trust } from './trust.ts'

export interface LinkDialerOptions {
  readonly trust: Trust
  /** Default: the dialled host. */
  readonly serverName: string | undefined
  readonly proxy: Pick<OutgoingProxy, 'connect'> | undefined
  readonly clock: Clock
}

type Outcome = Parameters<StreamLayer['connect']>[1]

const portHint = 'use the port of cluster.data_plane_listen (8005) in cluster_control_plane'
const notTroop =
  'is not a Troop control plane; it is Kong, Konnect, an HTTPS port, or a load balancer that terminates TLS'
const notTroopHint = `${portHint}, and configure load balancers for TCP passthrough; a data plane cannot connect to Kong`
const balancerHint =
  'any load balancer in between must be able to reach a control plane, and must not send the PROXY protocol'
const certificateHint = 'see docs/reference/hybrid.md#certificates'

export class LinkDialer implements Pick<StreamLayer, 'connect'> {
  readonly #options: LinkDialerOptions
  readonly #openSockets = new OpenSockets()
  readonly #silentAddresses: UnresponsiveAddresses
  #trust: Trust
  #context: SecureContext

  constructor(options: LinkDialerOptions) {
    this.#options = options
    this.#silentAddresses = new UnresponsiveAddresses(options.clock)
    this.#trust = options.trust
    this.#context = createSecureContext(options.trust.context)
  }

  /** `onFailed` gets a {LinkFailed}. */
  connect(address: Address, { onOpened, onFailed }: Outcome): { abort(): void } {
    const aborting = new AbortController()
    const { lookup, onSilent } = this.#silentAddresses.dial()
    // The uplink aborts each dial that fails, so the next one begins with another address.
    aborting.signal.addEventListener('abort', onSilent)
    this.#dial(address, lookup, aborting.signal).then((socket) => {
      onOpened(socket)
      socket.resume()
    }, onFailed)
    return { abort: () => aborting.abort() }
  }

  /** Applies `trust` to new links and to the open ones. Call it regularly, since certificates expire. */
  enforce(trust: Trust): void {
    if (trust !== this.#trust) this.#context = createSecureContext(trust.context)
    this.#trust = trust
    // The uplink logs the error of its socket.
    this.#openSockets.closeUntrusted(trust, this.#options.clock.now(), () => {})
  }

  async #dial(address: Address, lookup: LookupFunction, signal: AbortSignal): Promise<TLSSocket> {
    const displayAddress = formatAddress(address)
    // SNI allows neither a trailing dot nor an IP address (RFC 6066, 3).
    const name = (this.#options.serverName ?? address.host).replace(/\.$/, '')
    const tunnel = await this.#openTunnel(displayAddress, signal)
    const socket = connect({
      ...address,
      lookup,
      ...(tunnel && { socket: tunnel }),
      ...(isIP(name) === 0 && { servername: name }),
      // Without SNI, Node would look for the dialled host.
      checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
      secureContext: this.#context,
      ALPNProtocols: [linkProtocol],
      rejectUnauthorized: false,
    }).setNoDelay(true)
    signal.addEventListener('abort', () => socket.destroy())
    return this.#awaitGreeting(socket, displayAddress, this.#trust).catch((error) => {
      socket.destroy()
      throw error
    })
  }

  #openTunnel(displayAddress: string, signal: AbortSignal): Promise<Duplex> | undefined {
    const { proxy } = this.#options
    if (!proxy) return undefined
    return new Promise((resolve, reject) =>
      proxy.connect(displayAddress, signal, (result) =>
        result instanceof Error ? reject(dialFailure(displayAddress, result)) : resolve(result),
      ),
    )
  }

  /** @param trust  the trust settings with which the socket was created */
  #awaitGreeting(socket: TLSSocket, displayAddress: string, trust: Trust): Promise<TLSSocket> {
    const { promise, resolve, reject } = Promise.withResolvers<TLSSocket>()
    const fail = (why: string, hint?: string) => reject(new LinkFailed(displayAddress, why, { hint }))
    socket.on('error', (error) => reject(dialFailure(displayAddress, error)))
    socket.once('close', () => fail('closed the connection'))
    socket.once('secureConnect', () => {
      if (socket.alpnProtocol !== linkProtocol) return fail(notTroop, notTroopHint)
      const peer = trust.admit(socket, this.#options.clock.now())
      if (typeof peer === 'string') return fail(`is not trusted: ${peer}`, certificateHint)
      this.#openSockets.add(socket, peer)
      readGreeting(socket, (rejection) =>
        rejection ? fail(`rejected this node: ${rejection}`, certificateHint) : resolve(socket),
      )
    })
    return promise
  }
}

function dialFailure(displayAddress: string, cause: Error): LinkFailed {
  const code = codeOf(cause) ?? ''
  if (code === 'ECONNREFUSED')
    return new LinkFailed(displayAddress, 'is not listening', {
      hint: `start a control plane there, or ${portHint}`,
    })
  if (/NO_APPLICATION_PROTOCOL|PROTOCOL_VERSION/.test(code))
    return new LinkFailed(displayAddress, notTroop, { hint: notTroopHint })
  if (/WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/.test(code))
    return new LinkFailed(
      displayAddress,
      "does not use TLS, so this is the wrong port, such as the Admin API's",
      {
        hint: portHint,
      },
    )
  if (code === 'ECONNRESET')
    return new LinkFailed(displayAddress, 'closed the connection during the handshake', {
      hint: balancerHint,
    })
  // The port of the mesh has no certificate.
  if (code.includes('HANDSHAKE_FAILURE'))
    return new LinkFailed(
      displayAddress,
      'did not present a certificate, so this is the wrong port, such as cluster_listen',
      {
        hint: portHint,
      },
    )
  return new LinkFailed(displayAddress, 'cannot be reached', { cause })
}
