// Reads `ttl` and `expires_at`, which set when a credential expires. They are not fields of its entity.
import { z } from 'zod'
import type { JsonObject } from '../../../base/json.ts'
import { checkRecord } from '../../../model/checks/check.ts'
import { Fault, RecordFaults } from '../../../model/fault.ts'
import { integer } from '../../../model/fields.ts'

/** A time needs its zone, or its meaning would depend on the node that reads the file. */
const date = z.union([z.iso.date(), z.iso.datetime({ offset: true })])

export function withoutExpiry({ ttl: _, expires_at: __, ...fields }: JsonObject): JsonObject {
  return fields
}

/** Returns the field that is set, if any. `expires_at` is converted to ms since 1970. */
export function parseExpiry({ ttl = null, expires_at = null }: JsonObject): JsonObject | RecordFaults {
  if (expires_at === null) {
    const faults = checkRecord({ fields: { ttl: integer(0, 100_000_000) } }, { ttl }, { isUpdate: false })
    return faults ?? (ttl ? { ttl } : {})
  }
  if (ttl) return RecordFaults.of({ ttl: new Fault('plugin', 'cannot be used together with expires_at') })
  if (!date.safeParse(expires_at).success) {
    const message = 'must be a date such as 2027-03-01, or a time such as 2027-03-01T12:00:00Z'
    return RecordFaults.of({ expires_at: new Fault('plugin', message) })
  }
  // A stored 0 would mean that the credential never expires.
  return { expires_at: Math.max(1, Date.parse(expires_at as string)) }
}
