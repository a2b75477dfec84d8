// The problems that `troop status` reports for nodes that can reach the datastore but stay behind its event
// log.
import { describeError } from '../../base/errors.ts'
import type { Lag } from '../../cluster/delivery/lag-watch.ts'
import type { Agent } from '../../node/agent/agent.ts'
import { datastoreProblem, type RowProblem } from '../../reports/row-problem.ts'

export function lagProblems({ cluster, follower }: Agent): RowProblem[] {
  const cause = follower.failure === undefined ? '' : `: ${describeError(follower.failure)}`
  const describe = ({ name, applied, forMs }: Lag) => {
    const lag = `has been missing a change for ${Math.floor(forMs / 1000)} s, and is stuck at change ${applied}`
    return name === cluster.name
      ? `this node ${lag}${cause}`
      : `${name} is responding, but ${lag}; "troop status" there shows why`
  }
  return cluster.lags.map((lag) => datastoreProblem('log', describe(lag)))
}
