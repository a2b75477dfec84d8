// The agent's part of `troop status` and of `/health`.
import type { Health } from '../../admin/server/routes/information.ts'
import type { NodeStatus } from '../../control/control.ts'
import type { Agent } from './agent.ts'

export function agentStatus(
  agent: Agent,
): Pick<NodeStatus, 'name' | 'position' | 'datastoreAnswers' | 'freshnessMs' | 'copy'> {
  return {
    name: agent.cluster.name,
    position: agent.position,
    datastoreAnswers: agent.reachability.reachable,
    freshnessMs: agent.cluster.freshnessMs ?? null,
    copy: agent.copyState,
  }
}

/** `/health` needs no token, so it omits the reason for a failed copy, which can name paths. */
export function agentHealth(
  agent: Agent,
): Pick<Health, 'datastore' | 'position' | 'freshness' | 'copy' | 'degraded'> {
  const { position, datastoreAnswers, freshnessMs } = agentStatus(agent)
  const { state, resumedMs } = agent.copyState
  return {
    datastore: { reachable: datastoreAnswers },
    position,
    freshness: freshnessMs == null ? null : Math.round(freshnessMs),
    copy: state,
    ...(resumedMs !== undefined && { degraded: true }),
  }
}
