// Warns of hosts and ports at which a service is unlikely to respond.
import { memberAt, type Row } from '../../base/json.ts'
import { nearest } from '../../base/text.ts'
import type { CheckedRows, EntityWarning } from './checked-rows.ts'

/** Comparing this many pairs of names takes about 20 ms. With more pairs, the check is skipped. */
export const namePairsMax = 10_000

/** A service refers to its upstream only by its host, so a typo would first show as a failed DNS lookup. */
export function* checkUpstreamHosts(rows: CheckedRows): Generator<EntityWarning> {
  const used = new Set([
    ...rows.services.map(({ host }) => host),
    ...rows.plugins.flatMap(({ config }) => (config as Row | null)?.upstream_host ?? []),
  ])
  const unused = upstreamNames(rows).filter((name) => !used.has(name))
  const services = servicesWithoutUpstream(rows)
  if (unused.length * services.length > namePairsMax) return
  for (const row of services) {
    const name = nearest(row.host, unused)
    const message = `${row.host} is not the name of an upstream`
    if (name) yield { row, path: ['host'], code: 'host-suspicious', message, hint: `did you mean ${name}?` }
  }
}

/** The default port is 80 for every protocol. The targets of an upstream have their own ports. */
export function* checkPorts(rows: CheckedRows): Generator<EntityWarning> {
  for (const row of servicesWithoutUpstream(rows)) {
    const { protocol, port } = row
    if (port === 80 && ['https', 'grpcs'].includes(protocol))
      yield {
        row,
        path: ['port'],
        message: `${protocol} is sent to port 80, where servers rarely use TLS`,
        hint: 'set the port to 443',
      }
    if (port === 443 && ['http', 'grpc'].includes(protocol))
      yield {
        row,
        path: ['port'],
        message: `plain ${protocol} is sent to port 443, where servers expect TLS`,
        hint: `set the protocol to ${protocol}s`,
      }
  }
}

/** Probes belong to the upstream, which can have several services, so they ignore a service's TLS fields. */
export function* checkProbeTrust(rows: CheckedRows): Generator<EntityWarning> {
  const { source } = rows
  const upstreams = new Map(
    source
      .rowsOf('upstreams')
      .filter(verifiesProbes)
      .map((row) => [row.name, row]),
  )
  for (const service of rows.services) {
    const upstream = upstreams.get(service.host)
    const field =
      service.tls_verify === false ? 'tls_verify' : service.ca_certificates?.length && 'ca_certificates'
    if (!upstream || !field) continue
    const warning = {
      message: `the active health checks of the upstream ${upstream.name} ignore the ${field} of the service ${service.name ?? service.id}, so they may mark all targets as unhealthy`,
      hint: 'add the CA to the proxy.upstream_certificate_authority setting, or set healthchecks.active.https_verify_certificate to false',
    }
    if (source.isWritten(service)) yield { row: service, path: [field], ...warning }
    else if (source.isWritten(upstream)) yield { row: upstream, path: ['healthchecks'], ...warning }
  }
}

export function verifiesProbes({ healthchecks }: Row): boolean {
  const active = (...path: string[]) => memberAt(healthchecks ?? null, ['active', ...path])
  return (
    ['https', 'grpcs'].includes(String(active('type'))) &&
    active('https_verify_certificate') !== false &&
    ['healthy', 'unhealthy'].some((state) => Number(active(state, 'interval')) > 0)
  )
}

function servicesWithoutUpstream(rows: CheckedRows): CheckedRows['services'] {
  const names = new Set(upstreamNames(rows))
  return rows.services.filter((service) => rows.source.isWritten(service) && !names.has(service.host))
}

function upstreamNames({ source }: CheckedRows): string[] {
  return source.rowsOf('upstreams').map(({ name }) => String(name))
}
