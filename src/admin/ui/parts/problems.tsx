// Shows the stored rows that nodes cannot run, and the certificates that expire.
import type { ProblemList } from '../../../reports/cluster-activity.ts'
import { kindOfEntity, nounOfEntity } from '../kinds.ts'
import { read } from '../state/admin-client.ts'
import { nodes, revision } from '../state/cluster.ts'
import { keepPolling, useLoad } from '../state/loading.ts'
import { labelOf } from '../words/differences.ts'
import { nodeName } from '../words/node-name.ts'
import { capitalized, listed } from '../words/numbers.ts'

export type Problem = ProblemList['data'][number]

export async function readProblems(): Promise<readonly Problem[]> {
  return (await read<ProblemList>('/cluster/problems')).data
}

export function nounOf({ entity }: Problem): string {
  return kindOfEntity(entity)?.noun ?? nounOfEntity(entity)
}

/** Describes a problem, and lists the nodes that report it unless all of them do. */
export function describeProblem({ field, reason, nodes: reporting }: Problem): string {
  const where = reporting.length < nodes.value.length ? ` (on ${listed(reporting.map(nodeName))})` : ''
  return `${field === null ? capitalized(reason) : `${labelOf(field)}: ${reason}`}${where}`
}

/** @param ids  the ids of a row and of the plugins that its form shows */
export function RowProblems({ ids }: { readonly ids: readonly string[] }) {
  const { data = [] } = useLoad(readProblems, [revision.value], keepPolling)
  return (
    <>
      {data
        .filter(({ id }) => ids.includes(id))
        .map((problem) => (
          <div key={`${problem.id} ${problem.reason}`} class="notice" role="alert">
            <h2 class={problem.closes ? 'fail' : 'warn'}>{headingOf(problem)}</h2>
            <p>{describeProblem(problem)}.</p>
          </div>
        ))}
    </>
  )
}

/** Shows the problems of one row on a single line, for a list. */
export function ProblemNote({ problems }: { readonly problems: readonly Problem[] }) {
  const text = problems.map(describeProblem).join('. ')
  const closes = problems.some(({ closes }) => closes)
  return (
    <span class={closes ? 'fail' : 'warn'} title={text}>
      {closes ? '×' : '!'} {text}
    </span>
  )
}

function headingOf(problem: Problem): string {
  const row = `The ${nounOf(problem)}${problem.name === null ? '' : ` ${problem.name}`}`
  if (!problem.closes) return `! ${row} needs attention.`
  const isCredential = kindOfEntity(problem.entity)?.owner === 'consumer'
  return `× ${row} ${isCredential ? 'cannot authenticate anyone' : 'cannot run, so the affected requests are rejected'}.`
}
