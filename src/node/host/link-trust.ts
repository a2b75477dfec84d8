// Reads the mTLS certificates of links between control planes and data planes from the settings and their
// files.
import type { X509Certificate } from 'node:crypto'
import { trustedAuthorities, withoutIssuerCycles } from '../../base/net/authorities.ts'
import { certificateOfDer, describeExpiry } from '../../base/net/certificate.ts'
import { Trust } from '../../hybrid/tls/trust.ts'
import type { Config } from '../../settings/config.ts'
import type { ConfigIssue } from '../../settings/errors.ts'
import { type LinkFile, linkFiles } from '../../settings/key-pairs.ts'
import {
  loadConfiguredPair,
  loadUpstreamAuthorities,
  type PemFile,
  parseKey,
  readPem,
} from './certificates.ts'
import { CertificateUnusable } from './errors.ts'

/** The inputs from which a `Trust` is built. Equal values give equal rules. */
export interface LinkSources {
  readonly files: Readonly<Partial<Record<LinkFile, PemFile & { readonly text: string }>>>
  readonly isShared: boolean
  readonly names: readonly string[] | undefined
  /** A data plane without `cluster_ca_cert` trusts these authorities. */
  readonly upstreamAuthorities: string | undefined
}

export interface LinkTrust {
  readonly trust: Trust
  readonly own: X509Certificate
  /** Empty unless `cluster_ca_cert` is used. */
  readonly authorities: readonly X509Certificate[]
}

/**
 * How long before expiry the warning starts. A new certificate has to reach every node, and other people may
 * operate some of them.
 */
const warningMs = 30 * 24 * 60 * 60 * 1000

/** @throws {CertificateUnusable} */
export async function readLinkSources(config: Config): Promise<LinkSources> {
  const isShared = config.cluster_mtls === 'shared'
  const files: Partial<Record<LinkFile, PemFile & { text: string }>> = {}
  for (const name of linkFiles) {
    const [path, text] = [config[name], config[`${name}_text`]]
    if ((path ?? text) === undefined || (isShared && name === 'cluster_ca_cert')) continue
    const file =
      path === undefined ? { setting: `${name}_text`, path: '<text>', text } : { setting: name, path }
    files[name] = { ...file, text: await readPem(file) }
  }
  const checksNames = config.role === 'control_plane' && config.cluster_mtls === 'pki_check_cn'
  return {
    files,
    isShared,
    names: checksNames ? config.cluster_allowed_common_names : undefined,
    upstreamAuthorities:
      isShared || files.cluster_ca_cert ? undefined : await loadUpstreamAuthorities(config),
  }
}

/** @throws {CertificateUnusable} */
export async function parseLinkSources(sources: LinkSources): Promise<LinkTrust> {
  const { isShared, names, upstreamAuthorities } = sources
  const { cluster_cert: file, cluster_cert_key: key, cluster_ca_cert: ca } = sources.files
  if (!file || !key) throw new TypeError('the settings name no certificate for links')
  const listed = parseCertificates(file)
  const privateKey = parseKey(key, key.text)
  // During a rotation, the file of a shared certificate has several, in any order.
  const own = (isShared && listed.find((certificate) => certificate.checkPrivateKey(privateKey))) || listed[0]
  const text = isShared ? String(own) : listed.join('')
  const pair = await loadConfiguredPair({ certificate: { ...file, text }, key })
  if (isShared) {
    const trust = new Trust({ pair, mode: 'shared', accepted: listed, names: undefined })
    return { trust, own, authorities: [] }
  }
  const authorities = ca ? withoutIssuerCycles(parseCertificates(ca).map(String)).flatMap(certificatesIn) : []
  const accepted = ca ? authorities : trustedAuthorities(upstreamAuthorities).flatMap(certificatesIn)
  return { trust: new Trust({ pair, mode: 'pki', accepted, names }), own, authorities }
}

/** Warns about the expiry of this node's certificate, and of the CA certificate that expires last. */
export function linkWarnings({ own, authorities }: LinkTrust, nowMs: number): ConfigIssue[] {
  const [last] = authorities.toSorted((a, b) => b.validToDate.getTime() - a.validToDate.getTime())
  return Object.entries({ cluster_cert: own, cluster_ca_cert: last }).flatMap(([property, certificate]) => {
    const validity = certificate && {
      fromMs: certificate.validFromDate.getTime(),
      toMs: certificate.validToDate.getTime(),
    }
    const reason = validity && describeExpiry(validity, nowMs, warningMs)
    return reason
      ? [{ property, reason, remedy: 'replace it, because links stop working when it expires' }]
      : []
  })
}

function parseCertificates(
  file: PemFile & { readonly text: string },
): [X509Certificate, ...X509Certificate[]] {
  let certificates: X509Certificate[]
  try {
    certificates = certificatesIn(file.text)
  } catch (cause) {
    throw new CertificateUnusable(file, 'contains a damaged certificate', { cause })
  }
  const [first, ...others] = certificates
  if (!first) throw new CertificateUnusable(file, 'contains no PEM certificate')
  return [first, ...others]
}

/** A certificate without its last line counts as damaged, since its file may be half written. */
function certificatesIn(text: string): X509Certificate[] {
  const blocks = text.matchAll(/-----BEGIN CERTIFICATE-----([^-]*)(-----END CERTIFICATE-----)?/g)
  return [...blocks].map(([, body = '', end]) => certificateOfDer(Buffer.from(end ? body : '', 'base64')))
}
