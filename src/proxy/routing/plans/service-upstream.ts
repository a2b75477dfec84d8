import { hash } from 'node:crypto'
import type { Row } from '../../../base/json.ts'
import type { ServiceRow, Unchecked } from '../../../model/entity-rows.ts'
import type { ClientCertificate, Upstream } from '../../http/upstream.ts'

/**
 * Builds the `Upstream` (address, timeouts and TLS options) of a service.
 * @param certificate  the row that the service's `client_certificate` references
 * @param authorities  the rows that its `ca_certificates` references, with null for each missing row
 */
export function serviceUpstream(
  service: ServiceRow,
  certificate: Row | null,
  authorities: readonly (Row | null)[] = [],
): Upstream {
  const { protocol, port, retries, tls_verify, tls_verify_depth } = service
  const encrypted = protocol === 'https' || protocol === 'grpcs'
  const host = service.host.replace(/^\[|\]$/g, '')
  const name = host.includes(':') ? `[${host}]` : host
  return {
    isGrpc: protocol === 'grpc' || protocol === 'grpcs',
    encrypted,
    host,
    port,
    authority: port === (encrypted ? 443 : 80) ? name : `${name}:${port}`,
    path: service.path ?? '/',
    query: undefined,
    service: {
      connectMs: service.connect_timeout ?? defaultTimeoutMs,
      sendMs: service.write_timeout ?? defaultTimeoutMs,
      readMs: service.read_timeout ?? defaultTimeoutMs,
      key: hash('sha256', `${service.id} ${host} ${port}`, 'buffer').readInt32LE(),
      retries: retries ?? 5,
      verifiesTls: tls_verify ?? null,
      verifyDepth: tls_verify_depth ?? null,
      authorities:
        authorities.length > 0 ? authorities.flatMap((row) => (row ? [String(row.cert)] : [])) : undefined,
      clientCertificate: clientCertificateOf(service, certificate),
    },
  }
}

/** Applies `serviceChanges` of a request. Nothing has validated these, so a port may be a string. */
export function changedService(service: ServiceRow, changes: Unchecked<ServiceRow>): ServiceRow {
  const changed = { ...service, ...changes }
  changed.id = String(changed.id)
  changed.host = String(changed.host)
  changed.port = Number(changed.port)
  for (const name of optionalStrings) if (changed[name] != null) changed[name] = String(changed[name])
  for (const name of optionalNumbers) if (changed[name] != null) changed[name] = Number(changed[name])
  return changed as ServiceRow
}

const optionalStrings = ['path', 'client_certificate'] as const
const optionalNumbers = ['retries', 'connect_timeout', 'write_timeout', 'read_timeout'] as const

/**
 * A missing row or vault value becomes an empty string, which fails validation later. That way the service is
 * never called without its client certificate.
 */
function clientCertificateOf(
  { client_certificate: id }: ServiceRow,
  row: Row | null,
): ClientCertificate | undefined {
  if (id == null) return undefined
  return { id, certificate: String(row?.cert ?? ''), key: String(row?.key ?? '') }
}

/** Kong's default. */
const defaultTimeoutMs = 60_000
