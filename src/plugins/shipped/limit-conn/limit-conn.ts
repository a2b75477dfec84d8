// Limits the number of requests that are open at once. src/limits/concurrency keeps the count.
import { hash } from 'node:crypto'
import type { PluginRow } from '../../../model/entity-rows.ts'
import { described, integer, record, required, text, when } from '../../../model/fields.ts'
import { callersOf } from '../../../model/plugin-precedence.ts'
import type { TypedRowsRequest } from '../../api/internal-request.ts'
import { attemptOf } from '../../api/node-tools.ts'
import type { PermitOptions } from '../../api/permits.ts'
import { Refusal } from '../../api/plugin.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { callerHeaderOf } from '../../kit/auth/hidden-credentials.ts'
import { type Subject, subjectIdOrAddress } from '../../kit/limits/limit-key.ts'
import { fieldName, forHttp } from '../../kit/schema-fields.ts'
import { RequestPermits } from './request-permits.ts'

const defaultMessage = 'Too many concurrent requests'
/** More than the connections of a large cluster. */
const requestsMax = 10_000_000

/**
 * The time for a released permit (a concurrency slot) to reach the node that grants permits. A longer time
 * delays rejections for a plugin without `burst`.
 */
const releaseMs = 50

export const limitConn = defineShippedPlugin({
  name: 'limit-conn',
  about: {
    group: 'Limit',
    purpose: 'Limits the number of concurrent requests.',
    usualFields: ['conn', 'burst', 'limit_by', 'policy'],
  },
  priority: 905,
  traits: {
    role: 'refuses',
    distinctiveFields: ['queue_timeout'],
    dependsOnTraffic: true,
    plainFields: ['header_name', 'rejected_msg'],
  },
  foresees: true,
  followsVariant: ({ limit_by }) => limit_by === 'service',
  alsoApplies: serviceLimitBeside,
  example: { conn: 10 },
  schema: {
    fields: {
      ...forHttp,
      config: record({
        conn: described(integer(1, requestsMax, required), 'The maximum number of concurrent requests.'),
        burst: described(
          integer(0, requestsMax, { ...required, default: 0 }),
          'The number of additional requests that can wait for a slot.',
        ),
        queue_timeout: described(
          integer(0, 3_600_000, { ...required, default: 1000 }),
          'How long a request can wait in the queue, in milliseconds.',
        ),
        limit_by: described(
          text({
            ...required,
            default: 'service',
            one_of: ['consumer', 'credential', 'ip', 'service', 'header'],
          }),
          "What to limit by. Each value has its own slots and queue. If a request does not have this value, the client's IP address is used, except that `consumer` first falls back to the credential.",
        ),
        header_name: described(
          text({ format: fieldName }),
          'The header whose values are limited separately if `limit_by` is `header`.',
        ),
        policy: described(
          text({ ...required, default: 'local', one_of: ['local', 'cluster'] }),
          'With `local`, the limit applies to each node. With `cluster`, it applies across all nodes.',
        ),
        rejected_code: described(
          integer(200, 599, { ...required, default: 503 }),
          'The status code returned for rejected requests.',
        ),
        rejected_msg: described(
          text({ default: defaultMessage }),
          'The message returned for rejected requests.',
        ),
      }),
    },
    entity_checks: [when('config.limit_by', { eq: 'header' }, 'config.header_name', required)],
  },
  open: ({ permits }) => ({
    access(request, config, tools) {
      const { conn, policy } = config
      if (tools.explain) {
        const where = policy === 'local' ? 'on this node' : 'in the cluster'
        tools.explain(`needs one of ${conn} slots for its ${config.limit_by} ${where}`, 'unknown')
        return undefined
      }
      const key = keyOf(tools.plugin, subjectOf(request, config.limit_by, config.header_name))
      const queue = queueOf(conn, config.burst, config.queue_timeout)
      const requestPermits = tools.once(
        'claims',
        () => new RequestPermits(permits, request, attemptOf(tools)),
      )
      return requestPermits.acquire({ key, conn, policy, ...queue }, attemptOf(tools)).then((outcome) => {
        if (outcome === 'granted') return undefined
        throw new Refusal(config.rejected_code, config.rejected_msg ?? defaultMessage, { 'Retry-After': '1' })
      })
    },
  }),
})

/**
 * Returns the service's plugin row if it must run in addition to the chosen row. A plan (a row that limits
 * each consumer or group) leaves the service's limit in force. But a plan with a higher `conn` could never be
 * reached under that limit, so it is meant to replace it.
 */
function serviceLimitBeside(chosen: PluginRow, outranked: readonly PluginRow[]): PluginRow | undefined {
  const isPlan = (row: PluginRow) => callersOf(row) !== null && row.config.limit_by !== 'service'
  const below = outranked.find((row) => !isPlan(row))
  if (!isPlan(chosen) || below?.config.limit_by !== 'service') return undefined
  return Number(chosen.config.conn) <= Number(below.config.conn) ? below : undefined
}

/**
 * A client's next request can overtake the release of its last permit. So there is a short queue even without
 * `burst`.
 */
function queueOf(conn: number, burst: number, waitMs: number): Pick<PermitOptions, 'burst' | 'waitMs'> {
  return burst > 0 ? { burst, waitMs } : { burst: conn, waitMs: Math.min(waitMs, releaseMs) }
}

/**
 * Header values get a prefix, so that a client cannot take the permits of an IP address by sending it as the
 * value.
 */
function subjectOf(
  request: TypedRowsRequest,
  by: Subject | 'service' | 'header',
  header: string | null,
): string {
  if (by === 'service') return destinationOf(request)
  if (by !== 'header') return subjectIdOrAddress(request, by)
  const value = callerHeaderOf(request, header ?? '')
  return value === undefined ? request.clientAddress : `header ${value}`
}

/** A canary has permits of its own, so that it takes none from the original if it hangs. */
function destinationOf({ service, clientAddress, variantKey }: TypedRowsRequest): string {
  const original = service?.id ?? clientAddress
  return variantKey === undefined ? original : `${original} ${variantKey}`
}

/**
 * The key has the plugin's scope instead of its id, so that permits survive when a file replaces the row. It
 * is hashed, since a header can be long or secret.
 */
function keyOf(plugin: PluginRow, subject: string): string {
  return hash('sha256', [plugin.route, plugin.service, callersOf(plugin), subject].join(' '), 'base64url')
}
