// Drops stored responses on all nodes, each of which has its own.
import { isObject } from '../../../base/json.ts'
import type { AdminHost, Answer, NodeAnswers } from '../../api/admin.ts'
import type { NodeAdminHost } from '../../api/shipped.ts'

/**
 * Wire format, which nodes of 0.2.0 know, so fields may only be added. The question has `key` or
 * `resources`, without which all responses are dropped, and `nodes`, without which it is for all nodes. Nodes
 * before 0.9.0 drop all responses for `resources`. The answer has `isFound`.
 */
const question = 'purge-responses'

/** Time until nodes that have missed a purge are asked again. */
const repeatMs = 5000

/** The names of nodes that have missed a purge, while a timer waits to ask them again. */
const missingByHost = new WeakMap<AdminHost, Set<string>>()

export interface Purge {
  /** False if no node had the response. */
  readonly isFound: boolean
  readonly nodes: NodeAnswers
}

export const answers: Readonly<Record<string, Answer>> = {
  [question]({ key, resources, nodes }, { nodeName, responseCache }: NodeAdminHost) {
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
  const nodes = await host.askAll(question, chosen)
  for (const name of nodes.unanswered) askLater(host, name)
  const isFound = Object.values(nodes.answers).some((answer) => isObject(answer) && answer.isFound === true)
  return { isFound, nodes }
}

function askLater(host: AdminHost, name: string): void {
  const missing = missingByHost.get(host) ?? new Set()
  if (missing.size === 0) host.clock.after(repeatMs, () => void askAgain(host, [...missing]))
  missingByHost.set(host, missing.add(name))
}

async function askAgain(host: AdminHost, nodes: string[]): Promise<void> {
  // Nodes that fail from now on go into a new set.
  missingByHost.delete(host)
  const { unanswered } = await host.askAll(question, { nodes })
  for (const name of unanswered) if (nodes.includes(name)) askLater(host, name)
}
