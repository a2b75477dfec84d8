// Collects the server certificates that this thread has rejected, for `troop status`. Connections publish
// their verdicts on a diagnostics channel, so that no client has to be given a collector.
import { channel } from 'node:diagnostics_channel'
import type { TLSSocket } from 'node:tls'
import type { Clock } from '../clock.ts'
import { codeOf } from '../errors.ts'
import { type Address, formatAddress } from './address.ts'

/** The settings that make a connection trust a certificate. */
export interface TrustSettings {
  /** Takes further CAs. Default: `proxy.upstream_certificate_authority`. */
  readonly authority?: string
  /** Replaces the host as the name that the certificate must have. */
  readonly serverName?: string
}

export interface CertificateVerdict {
  readonly server: string
  /** The reason and the remedy. Undefined if the certificate was verified. */
  readonly rejection: string | undefined
}

/** Nothing reports that a server is no longer in use, so a rejection expires unless it is repeated. */
export const rejectionKeptMinutes = 5
/** A rejection that repeats is passed on this rarely, since each request can cause one. */
const repeatMs = 10_000
/** Lua can connect to any number of servers. */
const serversMax = 100
/** An error can quote all names of a certificate. */
const reasonCharsMax = 300

const verdicts = channel('troop.certificate-verdict')

/** Publishes the verdict on a server's certificate. Call it for each new outbound TLS socket. */
export function watchCertificate(socket: TLSSocket, address: Address, trust: TrustSettings = {}): TLSSocket {
  const onError = (error: Error) => {
    if (socket.authorizationError)
      publishVerdict({ server: formatAddress(address), rejection: describeRejection(error, trust) })
  }
  return socket.once('error', onError).once('secureConnect', () => {
    socket.off('error', onError)
    if (socket.authorized) publishVerdict({ server: formatAddress(address), rejection: undefined })
  })
}

export function publishVerdict(verdict: CertificateVerdict): void {
  verdicts.publish(verdict)
}

function describeRejection(error: Error, trust: TrustSettings): string {
  // Node appends advice about its own flags.
  const reason = error.message
    .replace(/; if the root CA.*/s, '')
    .slice(0, reasonCharsMax)
    .trim()
  return `${reason}; ${remedyFor(codeOf(error) ?? '', trust)}`
}

function remedyFor(code: string, trust: TrustSettings): string {
  const { authority = 'proxy.upstream_certificate_authority', serverName = 'the host' } = trust
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return `set ${serverName} to a name in the certificate`
  if (/SELF_SIGNED|^UNABLE_TO_|UNTRUSTED/.test(code)) return `to trust it, add its CA to ${authority}`
  return "replace the server's certificate"
}

export class RejectedCertificates {
  readonly #clock: Clock
  readonly #onChange: ((verdict: CertificateVerdict) => void) | undefined
  /** By server, the oldest first. */
  readonly #rejections = new Map<string, { readonly rejection: string; readonly at: number }>()

  /** @param onChange  gets each rejection, and the verdict that ends one */
  constructor(clock: Clock, onChange?: (verdict: CertificateVerdict) => void) {
    this.#clock = clock
    this.#onChange = onChange
  }

  get recent(): CertificateVerdict[] {
    const since = this.#clock.monotonic() - rejectionKeptMinutes * 60_000
    return [...this.#rejections].flatMap(([server, { rejection, at }]) =>
      at > since ? { server, rejection } : [],
    )
  }

  start(): void {
    verdicts.subscribe(this.#record)
  }

  stop(): void {
    verdicts.unsubscribe(this.#record)
  }

  readonly #record = (message: unknown): void => {
    const { server, rejection } = message as CertificateVerdict
    const known = this.#rejections.get(server)
    if (!known && !rejection) return
    const at = this.#clock.monotonic()
    if (known && rejection && at - known.at < repeatMs) return
    this.#rejections.delete(server)
    if (rejection) this.#rejections.set(server, { rejection, at })
    if (this.#rejections.size > serversMax)
      this.#rejections.delete(this.#rejections.keys().next().value ?? '')
    this.#onChange?.({ server, rejection })
  }
}
