// The certificates of one end of a link: its own, and the rule for those of the other end.
//
// The rule is applied before the first frame, and again for as long as the link is open. So a link ends when
// its certificate expires, or when a name, a shared certificate or an authority is removed.
import { constants, X509Certificate } from 'node:crypto'
import type { DetailedPeerCertificate, SecureContextOptions, TLSSocket } from 'node:tls'
import { codeOf } from '../../base/errors.ts'

export interface TrustOptions {
  /** In PEM. The certificate may be followed by intermediate ones. */
  readonly pair: { readonly certificate: string; readonly key: string }
  /** With `shared`, the other end must show one of `accepted`. With `pki`, one of them must have signed. */
  readonly mode: 'shared' | 'pki'
  readonly accepted: readonly X509Certificate[]
  /** The common names that are allowed. Undefined allows any. */
  readonly names?: readonly string[] | undefined
}

/** The certificates that the other end has shown, its own first. */
export type Chain = readonly X509Certificate[]

/** Longer chains are cut off, and then reach no authority. */
const chainMax = 8

const unsigned = 'is not signed by an authority of cluster_ca_cert'

/** By the codes of OpenSSL and Node. */
const verifyFailures: Readonly<Record<string, string>> = {
  ERR_TLS_CERT_ALTNAME_INVALID: 'is for another name than cluster_server_name, or else the dialled host',
  INVALID_PURPOSE: 'has an extended key usage that does not allow this end of a link',
  CERT_HAS_EXPIRED: 'has an issuer that has expired',
  CERT_NOT_YET_VALID: 'has an issuer that is not valid yet',
}

export class Trust {
  readonly context: SecureContextOptions
  readonly #options: TrustOptions
  /** Signatures are dear, and open links are checked often. */
  readonly #strangeness = new WeakMap<Chain, string | undefined>()

  constructor(options: TrustOptions) {
    const { pair, mode, accepted } = options
    this.#options = options
    this.context = {
      cert: pair.certificate,
      key: pair.key,
      // Of two shared certificates with the same subject, OpenSSL would accept only the first.
      ca: mode === 'pki' ? accepted.map(String) : [],
      allowPartialTrustChain: true,
      minVersion: 'TLSv1.3',
      secureOptions: constants.SSL_OP_NO_TICKET,
    }
  }

  /** Like `whyRefused`, with the result of the handshake. Both ends leave the decision to this method. */
  whyNotAdmitted(socket: TLSSocket, chain: Chain, nowMs: number): string | undefined {
    const why = this.whyRefused(chain, nowMs)
    if (why || this.#options.mode === 'shared' || socket.authorized) return why
    const code = codeOf(socket.authorizationError) ?? String(socket.authorizationError)
    return `${nameOf(chain)} ${verifyFailures[code] ?? `${unsigned} (${code})`}`
  }

  /** Returns a clause about the certificate of the other end, or undefined if that is accepted. */
  whyRefused(chain: Chain, nowMs: number): string | undefined {
    const [own] = chain
    if (!own) return 'no certificate was shown'
    if (!this.#strangeness.has(chain)) this.#strangeness.set(chain, this.#whyStrange(own, chain))
    const why = this.#strangeness.get(chain) ?? whyInvalid(own, nowMs)
    return why && `${nameOf(chain)} ${why}`
  }

  #whyStrange(own: X509Certificate, chain: Chain): string | undefined {
    const { mode, accepted, names } = this.#options
    if (mode === 'shared')
      return accepted.some(({ raw }) => raw.equals(own.raw))
        ? undefined
        : 'is not among those in cluster_cert'
    if (!reachesAuthority(chain, accepted)) return unsigned
    const name = commonNameOf(own)?.toLowerCase()
    if (!names || names.some((allowed) => allowed.toLowerCase() === name)) return undefined
    return 'has a common name that is not in cluster_allowed_common_names'
  }
}

export function chainOf(socket: TLSSocket): Chain {
  const chain: X509Certificate[] = []
  let next: Partial<DetailedPeerCertificate> | undefined = socket.getPeerCertificate(true)
  for (; next?.raw && chain.length < chainMax; next = next.issuerCertificate) {
    chain.push(new X509Certificate(next.raw))
    if (next.issuerCertificate === next) break
  }
  return chain
}

/** Node links a chain by names alone, and a new authority may have the name of the old one. */
function reachesAuthority(chain: Chain, authorities: readonly X509Certificate[]): boolean {
  for (const [i, certificate] of chain.entries()) {
    if (authorities.some((authority) => isSignedBy(certificate, authority))) return true
    const issuer = chain[i + 1]
    if (!issuer?.ca || !isSignedBy(certificate, issuer)) break
  }
  return false
}

function isSignedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.issuer === issuer.subject && certificate.verify(issuer.publicKey)
}

function whyInvalid(
  { validFromDate: from, validToDate: to }: X509Certificate,
  nowMs: number,
): string | undefined {
  if (nowMs > to.getTime()) return `has expired at ${to.toISOString()}`
  return nowMs < from.getTime() ? `is not valid before ${from.toISOString()}` : undefined
}

/** Returns undefined unless the subject has exactly one. */
function commonNameOf(certificate: X509Certificate): string | undefined {
  const name: unknown = certificate.toLegacyObject().subject?.CN
  return typeof name === 'string' ? name : undefined
}

/** Shared certificates all have the same subject, so the name includes the beginning of the digest. */
function nameOf([own]: Chain): string {
  const name = own && commonNameOf(own)
  return `the certificate ${JSON.stringify(name?.slice(0, 64) ?? '')} (SHA-256 ${own?.fingerprint256.slice(0, 11)}…)`
}
