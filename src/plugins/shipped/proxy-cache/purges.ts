// Purges cached responses on all nodes, each of which has its own cache.
import { isObject } from '../../../base/json.ts'
import type { AdminHost, Answer, NodeAnswers } from '../../api/admin.ts'
import type { NodeAdminHost } from '../../api/node-admin.ts'

/**
 * The name of the query between nodes. It has `key` or `resources` (with neither, all responses are purged),
 * and `nodes` (without it, the query is for all nodes). The reply has `isFound`.
 */
const purgeQuery = 'purge-responses'

/** The delay before a purge is retried on the nodes that missed it. */
const retryDelayMs = 5000

/** The names of nodes that have missed a purge, while a timer waits to retry it. */
const missingByHost = new WeakMap<AdminHost, Set<string>>()

export interface Purge {
  /** False if no node had the response. */
  readonly isFound: boolean
  readonly nodes: NodeAnswers
}

export const queryHandlers: Readonly<Record<string, Answer>> = {
  [purgeQuery]({ key, resources, nodes }, { nodeName, responseCache }: NodeAdminHost) {
    if (Array.isArray(nodes) && !nodes.includes(nodeName)) return { isFound: false }
    if (typeof key === 'string') return { isFound: responseCache.delete(key) }
    if (Array.isArray(resources)) for (const resource of resources) responseCache.outdate(String(resource))
    else responseCache.clear()
    return { isFound: true }
  },
}

/**
 * Drops the chosen responses, by default all. Nodes that miss the purge drop everything once they can be
 * reached.
 */
export async function purgeAll(
  host: AdminHost,
  chosen: { readonly key?: string; readonly resources?: string[] } = {},
): Promise<Purge> {
  const nodes = await host.askAll(purgeQuery, chosen)
  for (const name of nodes.unanswered) scheduleRetry(host, name)
  const isFound = Object.values(nodes.answers).some((reply) => isObject(reply) && reply.isFound === true)
  return { isFound, nodes }
}

function scheduleRetry(host: AdminHost, name: string): void {
  const missing = missingByHost.get(host) ?? new Set()
  if (missing.size === 0) host.clock.after(retryDelayMs, () => void retryPurge(host, [...missing]))
  missingByHost.set(host, missing.add(name))
}

async function retryPurge(host: AdminHost, nodes: string[]): Promise<void> {
  // Nodes that fail from now on go into a new set.
  missingByHost.delete(host)
  const { unanswered } = await host.askAll(purgeQuery, { nodes })
  for (const name of unanswered) if (nodes.includes(name)) scheduleRetry(host, name)
}
