// Limits the request records in a message between nodes.
import { frameBytesMax } from '../../cluster/transport/transport.ts'
import type { RequestRecord } from '../../reports/request-record.ts'

/** Returns the first records that fit into one message. Records of normal length all fit. */
export function fitMessage(records: readonly RequestRecord[]): RequestRecord[] {
  let bytes = 0
  return records.filter((record) => {
    bytes += Buffer.byteLength(JSON.stringify(record))
    return bytes <= frameBytesMax / 2
  })
}
