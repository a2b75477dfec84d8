import { hash } from 'node:crypto'
import type { Row } from '../../../base/json.ts'
import type { ClientCertificate, Upstream } from '../../http/upstream.ts'

/**
 * @param certificate  the row that `client_certificate` of the service names
 * @param authorities  the rows that its `ca_certificates` name, null for one that does not exist
 */
export function serviceUpstream(
  service: Row,
  certificate: Row | null,
  authorities: readonly (Row | null)[] = [],
): Upstream {
  const { protocol, retries, tls_verify, tls_verify_depth } = service
  const encrypted = protocol === 'https' || protocol === 'grpcs'
  const port = Number(service.port)
  const host = String(service.host).replace(/^\[|\]$/g, '')
  const name = host.includes(':') ? `[${host}]` : host
  return {
    isGrpc: protocol === 'grpc' || protocol === 'grpcs',
    encrypted,
    host,
    port,
    authority: port === (encrypted ? 443 : 80) ? name : `${name}:${port}`,
    path: String(service.path ?? '/'),
    query: undefined,
    service: {
      connectMs: Number(service.connect_timeout ?? timeoutMs),
      sendMs: Number(service.write_timeout ?? timeoutMs),
      readMs: Number(service.read_timeout ?? timeoutMs),
      key: hash('sha256', String(service.id), 'buffer').readInt32LE(),
      retries: Number(retries ?? 5),
      verifiesTls: (tls_verify as boolean | null | undefined) ?? null,
      verifyDepth: (tls_verify_depth as number | null | undefined) ?? null,
      authorities:
        authorities.length > 0 ? authorities.flatMap((row) => (row ? [String(row.cert)] : [])) : undefined,
      clientCertificate: clientCertificateOf(service, certificate),
    },
  }
}

/**
 * A row or a vault's value that is missing stays empty, so that the service is not called without its
 * certificate.
 */
function clientCertificateOf(
  { client_certificate: id }: Row,
  row: Row | null,
): ClientCertificate | undefined {
  if (id == null) return undefined
  return { id: String(id), certificate: String(row?.cert ?? ''), key: String(row?.key ?? '') }
}

/** Kong's default. */
const timeoutMs = 60_000
