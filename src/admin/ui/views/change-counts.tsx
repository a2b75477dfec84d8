// A summary of a large change: how many entities of each kind it has created, changed and deleted.
import type { Change, ChangeList } from '../../../reports/cluster-activity.ts'
import { Failure } from '../parts/view-heading.tsx'
import { read } from '../state/admin-client.ts'
import { useLoad } from '../state/loading.ts'
import { nounOfTable, verbs } from '../words/change-summary.ts'
import { capitalized, counted, formatInteger } from '../words/numbers.ts'

export function ChangeCounts({ change: { first, position } }: { readonly change: Change }) {
  const { data, error } = useLoad(
    () => read<ChangeList>('/cluster/changes', { before: first + 1, size: 1, counts: true }),
    [first],
  )
  const counts = data?.data[0]?.counts ?? []
  const total = counts.reduce((sum, { count }) => sum + count, 0)
  return (
    <div class="counts">
      {Object.entries(verbs).map(([operation, verb]) => {
        const kinds = counts
          .filter((one) => one.operation === operation)
          .map(({ entity, count }) => counted(count, nounOfTable(entity)))
        return (
          kinds.length > 0 && (
            <p key={operation}>
              <b>{capitalized(verb)}:</b> {kinds.join(', ')}
            </p>
          )
        )
      })}
      {total > 0 && total <= position - first && (
        <p class="note">Only the first {formatInteger(total)} entities are counted.</p>
      )}
      <Failure error={error} />
    </div>
  )
}
