// Finds the service timeouts that a plan lowers. A shadow run (a test of the plan against live requests)
// never calls a service, so it cannot test them.
import type { Row } from '../../../base/json.ts'
import { joinWithAnd } from '../../../base/list.ts'
import { defaultTimeoutMs } from '../../../model/entities/services.ts'
import type { Plan } from './plan.ts'

const timeoutFields = ['connect_timeout', 'write_timeout', 'read_timeout']

/** Returns phrases such as `the lower read_timeout of service orders`. */
export function loweredTimeouts({ changes }: Plan): string[] {
  const services = changes.filter(({ kind }) => kind === 'services')
  // A file renames a service by deleting it and creating another one with the same address.
  const deleted = services.flatMap(({ before, after }) => (before && !after ? [before] : []))
  const deletedByAddress = Map.groupBy(deleted, addressOf)
  return services.flatMap(({ before, after, label }) => {
    if (!after) return []
    const previousRows = before ? [before] : (deletedByAddress.get(addressOf(after)) ?? [])
    const lowered = timeoutFields.filter((field) =>
      previousRows.some((row) => timeoutOf(after, field) < timeoutOf(row, field)),
    )
    return lowered.length > 0 ? `the lower ${joinWithAnd(lowered)} of ${label}` : []
  })
}

function addressOf({ protocol, host, port, path }: Row): string {
  return `${protocol}://${host}:${port}${path ?? '/'}`
}

function timeoutOf(service: Row, field: string): number {
  return Number(service[field] ?? defaultTimeoutMs)
}
