// The agent's part of `troop status` and of `/health`.
import type { Health } from '../../admin/server/routes/information.ts'
import type { NodeStatus } from '../control/control.ts'
import type { Agent } from './agent.ts'

export function agentStatus(
  agent: Agent,
): Pick<NodeStatus, 'name' | 'position' | 'datastoreAnswers' | 'datastoreFault' | 'freshnessMs' | 'copy'> {
  const fault = agent.datastoreFault
  return {
    name: agent.cluster.name,
    position: agent.position,
    datastoreAnswers: agent.reachability.reachable,
    ...(fault && {
      datastoreFault: { condition: fault.condition, message: fault.message, hint: fault.hint ?? '' },
    }),
    freshnessMs: agent.cluster.freshnessMs ?? null,
    copy: agent.copyState,
  }
}

/** `/health` needs no token, so it omits the reason for a failed copy, which can name paths. */
export function agentHealth(
  agent: Agent,
): Pick<Health, 'datastore' | 'position' | 'freshness' | 'copy' | 'degraded'> {
  const { position, datastoreAnswers, datastoreFault, freshnessMs } = agentStatus(agent)
  const { state, resumedMs } = agent.copyState
  return {
    datastore: {
      reachable: datastoreAnswers,
      ...(datastoreFault && { condition: datastoreFault.condition }),
    },
    position,
    freshness: freshnessMs == null ? null : Math.round(freshnessMs),
    copy: state,
    ...(resumedMs !== undefined && { degraded: true }),
  }
}
