// The main thread's (agent's) part of `troop status` and of `/health`.
import type { Health } from '../../admin/server/routes/information.ts'
import { describeError, TroopError } from '../../base/errors.ts'
import type { NodeStatus } from '../control/control.ts'
import type { Agent } from './agent.ts'

export function agentStatus(
  agent: Agent,
): Pick<
  NodeStatus,
  'name' | 'position' | 'datastoreAnswers' | 'datastoreFault' | 'excluded' | 'freshnessMs' | 'copy'
> {
  const fault = agent.datastoreFault
  const { excluded } = agent.cluster.registration
  return {
    name: agent.cluster.name,
    position: agent.position,
    datastoreAnswers: agent.poller.reachability().reachable,
    ...(fault && {
      datastoreFault: { condition: fault.condition, message: fault.message, hint: fault.hint ?? '' },
    }),
    ...(excluded && { excluded: describeExclusion(excluded.error) }),
    freshnessMs: agent.cluster.freshness.ageMs ?? null,
    copy: agent.copyState,
  }
}

function describeExclusion(error: unknown): NonNullable<NodeStatus['excluded']> {
  const hint = error instanceof TroopError ? error.hint : undefined
  return { message: `it cannot register: ${describeError(error)}`, ...(hint && { hint }) }
}

/** `/health` needs no token, so it omits the reason for a failed local copy, which can contain paths. */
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
