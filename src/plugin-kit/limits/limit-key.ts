// The fields of counting plugins that choose the subject of a limit, and their evaluation.
import type { JsonObject } from '../../base/json.ts'
import type { Counters, PluginRequest } from '../../plugin-api/plugin.ts'
import type { TableFields } from '../../tables/define.ts'

const policies = ['local', 'cluster'] as const

/** A request without the chosen subject falls back to the next. */
const subjects = ['consumer', 'credential', 'ip'] as const
type Subject = (typeof subjects)[number]

export const limitKeyFields = {
  policy: {
    type: 'string',
    enum: policies,
    help: 'one limit for all nodes, or one for each; `cluster` if not set',
  },
  limit_by: {
    type: 'string',
    enum: subjects,
    help: 'requests that share a limit; `consumer` if not set',
  },
} as const satisfies TableFields

export function policyOf(config: JsonObject): keyof Counters {
  return (config.policy ?? 'cluster') as keyof Counters
}

export function identifierOf(request: PluginRequest, config: JsonObject): string {
  return addressOr(request, (config.limit_by ?? 'consumer') as Subject)
}

/** Returns the ID of the subject, or the client's address. */
export function addressOr({ consumer, credential, clientAddress }: PluginRequest, limitBy: Subject): string {
  if (limitBy === 'consumer' && typeof consumer?.id === 'string') return consumer.id
  if (limitBy !== 'ip' && typeof credential?.id === 'string') return credential.id
  return clientAddress
}
