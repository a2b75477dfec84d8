// Sends bulk plans and writes, to which the Admin API responds with a report.
import type { JsonObject } from '../../../base/json.ts'
import type { ConfigurationReport } from '../../../reports/configuration-change.ts'
import { asFailure, type Reply, request } from './admin-client.ts'

/** 20,000 entities take some seconds, passwords longer. */
const timeoutMs = 600_000

/** Also returns the report of an error response. Throws only if the response has no report. */
export async function postForReport<Report = ConfigurationReport>(
  path: string,
  body: JsonObject,
): Promise<Reply<Report>> {
  try {
    return await request('POST', path, { body, signal: AbortSignal.timeout(timeoutMs) })
  } catch (thrown) {
    const error = asFailure(thrown)
    if (!error.body.outcome) throw error
    return { body: error.body as Report, headers: new Headers() }
  }
}
