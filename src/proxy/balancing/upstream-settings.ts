// Reads the balancing and health check settings from the row of an upstream (Kong 3's fields).

import type { Row } from '../../base/json.ts'
import { isSealed, undecryptableReason } from '../../base/sealed-row.ts'
import type { UpstreamRow } from '../../model/entity-rows.ts'
import type { Checks, ReportLimits } from './health.ts'
import type { BalancerSettings, HashSource } from './upstream-state.ts'

export interface ProbeSettings {
  readonly type: 'http' | 'https' | 'tcp' | 'grpc' | 'grpcs'
  readonly path: string
  readonly headers: Readonly<Record<string, readonly string[]>>
  /** The timeout for connecting, and then again for the response. */
  readonly timeoutMs: number
  readonly concurrency: number
  /** The `Host` header that requests send instead of the target's own name. Probes send it too. */
  readonly hostHeader: string | undefined
  readonly serverName: string | undefined
  readonly verifiesTls: boolean
  /** The interval between two probes of a healthy address; 0 for none. */
  readonly healthyMs: number
  readonly unhealthyMs: number
  readonly checks: Checks
}

export interface UpstreamSettings {
  readonly balancer: BalancerSettings
  readonly probe: ProbeSettings
  /** False if no probe and no request can change an address's health status. */
  readonly isChecked: boolean
  /** An address from an SRV record gets the name of that record as its host. */
  readonly usesServiceNames: boolean
}

type ActiveChecks = UpstreamRow['healthchecks']['active']
type PassiveChecks = UpstreamRow['healthchecks']['passive']

/** @param certificate  the row that `client_certificate` refers to */
export function upstreamSettings(row: Partial<UpstreamRow>, certificate: Row | null): UpstreamSettings {
  const unusable = findUndecryptableValue(row as Row, certificate)
  const { active, passive, threshold } = objectOf(unusable ? null : row.healthchecks)
  const passiveChecks = checksOf(objectOf(passive))
  const hostHeader = row.host_header ?? undefined
  const probe = { ...probeSettings(objectOf(active)), hostHeader }
  const { http, tcp, timeout } = passiveChecks.limits
  const hashOn = sourceOf(row, 'hash_on')
  const algorithm = row.algorithm ?? 'round-robin'
  return {
    balancer: {
      // Without a value to hash, all requests would go to one address.
      algorithm: algorithm === 'consistent-hashing' && hashOn.kind === 'none' ? 'round-robin' : algorithm,
      hashOn,
      hashFallback: sourceOf(row, 'hash_fallback'),
      cookiePath: row.hash_on_cookie_path ?? '/',
      slots: row.slots ?? 10_000,
      threshold: Number(threshold ?? 0),
      hostHeader,
      clientCertificate: certificate
        ? { certificate: String(certificate.cert), key: String(certificate.key) }
        : undefined,
      passive: passiveChecks,
      ...(unusable && { unusable }),
    },
    probe,
    isChecked: probe.healthyMs + probe.unhealthyMs + http + tcp + timeout > 0,
    usesServiceNames: row.use_srv_name === true,
  }
}

function findUndecryptableValue(
  { id, name, healthchecks }: Row,
  certificate: Row | null,
): string | undefined {
  if (isSealed(healthchecks)) return `upstream ${name} (${id}): healthchecks ${undecryptableReason}`
  const column = ['cert', 'key'].find((one) => isSealed(certificate?.[one]))
  return column && `certificate ${certificate?.id}: ${column} ${undecryptableReason}`
}

function sourceOf(row: Partial<UpstreamRow>, field: 'hash_on' | 'hash_fallback'): HashSource {
  const kind = row[field] ?? 'none'
  // `hash_on` and `hash_fallback` use the same cookie.
  if (kind === 'cookie') return { kind, name: row.hash_on_cookie ?? '' }
  const isNamed = kind === 'header' || kind === 'query_arg' || kind === 'uri_capture'
  return { kind, name: isNamed ? (row[`${field}_${kind}`] ?? '') : '' }
}

/** The timeout that is used if the configured timeout is 0. */
const unlimitedMs = 60_000

function probeSettings(active: Partial<ActiveChecks>): Omit<ProbeSettings, 'hostHeader'> {
  const seconds = (value: number | null | undefined) => (value ?? 0) * 1000
  return {
    type: active.type ?? 'http',
    path: String(active.http_path ?? '/'),
    headers: active.headers ?? {},
    timeoutMs: seconds(active.timeout ?? 1) || unlimitedMs,
    concurrency: Number(active.concurrency ?? 10),
    serverName: active.https_sni ?? undefined,
    verifiesTls: active.https_verify_certificate !== false,
    healthyMs: seconds(objectOf(active.healthy).interval),
    unhealthyMs: seconds(objectOf(active.unhealthy).interval),
    checks: checksOf(active),
  }
}

function checksOf(part: Partial<ActiveChecks | PassiveChecks>): Checks {
  const healthy = objectOf(part.healthy)
  const unhealthy = objectOf(part.unhealthy)
  const limits: ReportLimits = {
    success: Number(healthy.successes ?? 0),
    http: Number(unhealthy.http_failures ?? 0),
    tcp: Number(unhealthy.tcp_failures ?? 0),
    timeout: Number(unhealthy.timeouts ?? 0),
  }
  return {
    limits,
    healthyStatuses: healthy.http_statuses ?? [],
    unhealthyStatuses: unhealthy.http_statuses ?? [],
  }
}

/**
 * A row that SQL or an older version has written can lack any record of `healthchecks`, and any field of one.
 * Postgres checks no types within that column, so its values are converted.
 */
function objectOf<Values>(record: Values | null | undefined): Partial<Values> {
  return record ?? {}
}
