// A service refers to its upstream only by host name, so a typo would otherwise first show as a failed DNS
// lookup.
import { nearest } from '../../../base/text.ts'
import { type Entry, labelOf } from '../entry.ts'
import { HostSuspicious } from '../errors.ts'
import type { Report } from '../reading/report.ts'
import { membersOf, placeOf } from '../yaml/source-locations.ts'

/** Comparing this many pairs of names takes about 20 ms. With more pairs, the check is skipped. */
const pairsMax = 10_000

/** Warns of each service whose host resembles the name of an unused upstream. */
export function checkUpstreamHosts(entries: readonly Entry[], report: Report): void {
  const listed = (kind: string) => entries.filter(({ entity }) => entity.name === kind)
  const services = listed('services')
  const hosts = new Set(services.map(({ fields }) => fields.host))
  const names = listed('upstreams').map(({ fields }) => String(fields.name))
  const unused = names.filter((name) => !hosts.has(name))
  if (unused.length * services.length > pairsMax) return
  for (const service of services) {
    const { host } = service.fields
    const name = typeof host === 'string' && !names.includes(host) && nearest(host, unused)
    if (!name) continue
    const members = membersOf(service.source.value)
    const place = placeOf(members.get('host') ?? members.get('url') ?? service.source)
    report.addFault(new HostSuspicious(host, { ...place, entity: labelOf(service), field: 'host' }, name))
  }
}
