// The certificates of one end of a link: its own, and the rule for those of the other end.
//
// The rule is applied before the first frame, and again for as long as the link is open. So a link ends when
// its certificate expires, or when a name, a shared certificate or an authority is removed.
import { constants, type X509Certificate } from 'node:crypto'
import type { SecureContextOptions, TLSSocket } from 'node:tls'
import { codeOf } from '../../base/errors.ts'
import { certificateOfDer, isIssuedBy } from '../../base/net/certificate.ts'

export interface TrustOptions {
  /** The certificate is in PEM, and may be followed by intermediate ones. */
  readonly pair: { readonly certificate: string; readonly key: string }
  /**
   * With `shared`, the other end must present one of `accepted`. With `pki`, one of them must have signed its
   * certificate.
   */
  readonly mode: 'shared' | 'pki'
  readonly accepted: readonly X509Certificate[]
  /** The common names that are allowed. Undefined allows any. */
  readonly names: readonly string[] | undefined
}

/** The other end of an open link. */
export interface AdmittedPeer {
  readonly certificate: X509Certificate
  /** The `Trust` that was in effect at its handshake. */
  readonly by: Trust
}

const unsigned = 'is not signed by a CA in cluster_ca_cert'

/** Clauses about a certificate, by the error codes of OpenSSL and Node. */
const verifyFailures: Readonly<Record<string, string>> = {
  ERR_TLS_CERT_ALTNAME_INVALID:
    'does not match cluster_server_name, or the host being connected to if that is not set',
  INVALID_PURPOSE: 'has an extended key usage that does not allow this end of a link',
  UNABLE_TO_GET_ISSUER_CERT: 'is from an intermediate CA whose root is missing from cluster_ca_cert',
  CERT_HAS_EXPIRED: 'has an issuer that has expired',
  CERT_NOT_YET_VALID: 'has an issuer that is not valid yet',
}

export class Trust {
  readonly context: SecureContextOptions
  readonly #options: TrustOptions
  /**
   * Caches why a peer is not trusted, since verifying signatures is expensive and open links are checked
   * often.
   */
  readonly #distrustReasons = new WeakMap<AdmittedPeer, string | undefined>()

  constructor(options: TrustOptions) {
    const { pair, mode, accepted } = options
    this.#options = options
    this.context = {
      cert: pair.certificate,
      key: pair.key,
      // OpenSSL would accept only the first of two shared certificates with the same subject.
      ca: mode === 'pki' ? accepted.map(String) : [],
      minVersion: 'TLSv1.3',
      secureOptions: constants.SSL_OP_NO_TICKET,
    }
  }

  /**
   * Validates a handshake that used this `context`. Returns the other end, or a clause with the reason why it
   * is rejected.
   */
  admit(socket: TLSSocket, nowMs: number): AdmittedPeer | string {
    const { raw } = socket.getPeerCertificate()
    if (!raw) return 'no certificate was presented'
    const peer: AdmittedPeer = { certificate: certificateOfDer(raw), by: this }
    const why = this.whyRejected(peer, nowMs)
    if (why || this.#options.mode === 'shared' || socket.authorized) return why ?? peer
    const code = codeOf(socket.authorizationError) ?? String(socket.authorizationError)
    return `${nameOf(peer.certificate)} ${verifyFailures[code] ?? `${unsigned} (${code})`}`
  }

  /** Returns undefined if the link may stay open. */
  whyRejected(peer: AdmittedPeer, nowMs: number): string | undefined {
    if (!this.#distrustReasons.has(peer)) this.#distrustReasons.set(peer, this.#whyUntrusted(peer))
    const why = whyInvalid(peer.certificate, nowMs) ?? this.#distrustReasons.get(peer)
    return why && `${nameOf(peer.certificate)} ${why}`
  }

  #whyUntrusted({ certificate, by }: AdmittedPeer): string | undefined {
    const { mode, accepted, names } = this.#options
    const isAccepted = (one: X509Certificate) => accepted.some(({ raw }) => raw.equals(one.raw))
    if (mode === 'shared') return isAccepted(certificate) ? undefined : 'is not listed in cluster_cert'
    // Node 24 drops the intermediate certificates of a client. So once an authority is removed, a link stays
    // only if a remaining one has signed its certificate directly. Any other needs a new handshake.
    const hasLostAuthority = by !== this && !by.#options.accepted.every(isAccepted)
    if (hasLostAuthority && !accepted.some((authority) => isIssuedBy(certificate, authority)))
      return 'may be from a CA that was removed from cluster_ca_cert'
    const name = commonNameOf(certificate)?.toLowerCase()
    if (!names || names.some((allowed) => allowed.toLowerCase() === name)) return undefined
    return 'has a common name that is not in cluster_allowed_common_names'
  }
}

function whyInvalid(
  { validFromDate: from, validToDate: to }: X509Certificate,
  nowMs: number,
): string | undefined {
  if (nowMs > to.getTime()) return `expired at ${to.toISOString()}`
  return nowMs < from.getTime() ? `is not valid before ${from.toISOString()}` : undefined
}

/** Returns undefined unless the subject has exactly one common name. */
function commonNameOf(certificate: X509Certificate): string | undefined {
  const name: unknown = certificate.toLegacyObject().subject?.CN
  return typeof name === 'string' ? name : undefined
}

/** Shared certificates all have the same subject, so the name includes the beginning of the digest. */
function nameOf(certificate: X509Certificate): string {
  const name = commonNameOf(certificate)
  return `the certificate ${JSON.stringify(name?.slice(0, 64) ?? '')} (SHA-256 ${certificate.fingerprint256.slice(0, 11)}…)`
}
