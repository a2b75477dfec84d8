// Stored certificates have no name, so alerts identify them by their SNIs.
import type { Row } from '../../base/json.ts'
import { problemsMax } from '../../reports/row-problem.ts'
import type { ProblemMonitor } from './problem-monitor.ts'

/**
 * Each certificate is a metric series, and a gateway can have thousands. Alerts need those that expire first.
 */
export const certificatesMax = 100

const hostsMax = 3

/** Returns the SNIs of the certificates that have a series for their expiry or for a problem. */
export function certificateHosts(
  monitor: ProblemMonitor,
  snis: readonly Row[],
): { id: string; hosts: string }[] {
  const listed = [
    ...monitor.certificates.slice(0, certificatesMax),
    ...monitor.problems.slice(0, problemsMax),
  ]
  const ids = new Set(listed.map(({ id }) => id))
  const byCertificate = Map.groupBy(
    snis.filter(({ certificate }) => ids.has(certificate as string)),
    ({ certificate }) => certificate as string,
  )
  return [...byCertificate].map(([id, rows]) => {
    const names = rows.map(({ name }) => name).sort()
    return { id, hosts: names.slice(0, hostsMax).join(', ') }
  })
}
