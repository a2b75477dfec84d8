// The changes of one row and of its children, on the view of that row.
import { useState } from 'preact/hooks'
import type { ReportedChange } from '../../../reports/configuration-change.ts'
import type { HistoryEntry, HistoryPage } from '../../../reports/history.ts'
import type { Kind } from '../kinds.ts'
import { DiffTable } from '../parts/diff.tsx'
import { Failure, Section, Time } from '../parts/view-heading.tsx'
import { read } from '../state/admin-client.ts'
import { revision } from '../state/cluster.ts'
import { useLoad } from '../state/loading.ts'
import { href } from '../state/page-location.ts'
import { authorOf, verbs } from '../words/change-summary.ts'
import { reportedDifference } from '../words/differences.ts'
import { formatInteger, formatTimeOrDay } from '../words/numbers.ts'

const firstSize = 5
/** The Admin API returns no more in one page. */
const maxPageSize = 500
const rowsPerChange = 5

export function RowHistory({ kind, id }: { readonly kind: Kind; readonly id: string }) {
  const [size, setSize] = useState(firstSize)
  // Fetch one extra change to detect whether there are older ones.
  const query = { entity: kind.entity, name: id, size: Math.min(size + 1, maxPageSize), rows: rowsPerChange }
  const { data: page, error } = useLoad(
    () => read<HistoryPage>('/history', query),
    [id, size, revision.value],
  )
  return (
    <Section title="History" note={page?.data.length === 0 && `no recorded changes to this ${kind.noun}`}>
      <Failure error={error} />
      <ol class="past">
        {page?.data.slice(0, size).map((entry) => (
          <PastChange key={entry.position} entry={entry} />
        ))}
      </ol>
      {page && page.data.length > size && (
        <p class="acts">
          <button type="button" onClick={() => setSize(size * 4)}>
            Show older changes
          </button>
        </p>
      )}
    </Section>
  )
}

function PastChange({ entry }: { readonly entry: HistoryEntry }) {
  const { position, at, message, rows, changes } = entry
  return (
    <li>
      <div>
        <a href={href('/history', { change: String(position) })}>Change {position}</a>
        <p class="soft">
          <Time at={Date.parse(at)} format={formatTimeOrDay} />, {authorOf(entry) ?? 'someone'}
        </p>
      </div>
      <div>
        {message && <p>“{message}”</p>}
        {changes.map((change, i) => (
          <PastRow key={i} change={change} />
        ))}
        {rows > changes.length && <p class="soft">and {formatInteger(rows - changes.length)} more</p>}
      </div>
    </li>
  )
}

function PastRow({ change: { action, label, fields } }: { readonly change: ReportedChange }) {
  const differences = action === 'update' ? Object.entries(fields) : []
  return (
    <>
      <p>
        <b>{label}</b> <span class="soft">{verbs[action]}</span>
      </p>
      {differences.length > 0 && (
        <DiffTable differences={differences.map(([path, field]) => reportedDifference(path, field))} />
      )}
    </>
  )
}
