// Notes about nodes that cannot confirm that they are up to date, or whose local copy (their on-disk replica
// of the configuration) has failed. A data plane is "sponsored" if a control plane vouched for it during a
// Postgres outage.
import type { MemberDetails } from '../../../reports/cluster-activity.ts'
import { Time } from '../parts/view-heading.tsx'
import { nodes } from '../state/cluster.ts'
import { nodeName } from '../words/node-name.ts'
import { ago } from '../words/numbers.ts'

/** Without the datastore, all nodes of a large cluster are affected. */
const maxShown = 5

export function CopyNotes() {
  const affected = nodes.value.filter((node) => isUncertain(node) || node.copy === 'failed')
  return (
    <>
      {affected.slice(0, maxShown).map((node) => (
        <p key={node.name} class="note">
          <b class="warn">! {nodeName(node.name)}</b> {isUncertain(node) && <Uncertainty node={node} />}{' '}
          {node.copy === 'failed' &&
            `cannot start without ${node.role === 'data_plane' ? 'a control plane' : 'Postgres'}. Its local copy failed: ${node.copy_error}.`}
        </p>
      ))}
      {affected.length > maxShown && <p class="note soft">And {affected.length - maxShown} more.</p>}
    </>
  )
}

function isUncertain({ answers, lag, resumed_at }: MemberDetails): boolean {
  return answers && (lag === null || resumed_at !== null)
}

function Uncertainty({ node }: { readonly node: MemberDetails }) {
  const { resumed_at: resumedAt, confirmed_at: confirmedAt, copy, sponsor } = node
  return (
    <>
      {sponsor !== undefined && `is sponsored by ${sponsor ? nodeName(sponsor) : 'a control plane'}. It `}
      {resumedAt !== null && (
        <>
          started from its local copy at <Time at={resumedAt} />, and{' '}
        </>
      )}
      {confirmedAt === null ? (
        'has not confirmed that it is up to date since it loaded its configuration.'
      ) : (
        <>
          last confirmed that it was up to date at <Time at={confirmedAt} />, {ago(confirmedAt)}.
        </>
      )}
      {copy === 'failed' && ' It'}
    </>
  )
}
