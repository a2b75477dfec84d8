// The routes whose rejections have jumped, in the cluster view. Anyone can cause rejections, so they are not
// listed as problems.
import type { RejectionJump, RejectionJumpList } from '../../../reports/cluster-activity.ts'
import { readChange } from '../parts/delivery.tsx'
import { ForWriters } from '../parts/for-writers.tsx'
import { Section, Time } from '../parts/view-heading.tsx'
import { read } from '../state/admin-client.ts'
import { keepPolling, useFrozenWhileActive, useLoad } from '../state/loading.ts'
import { href } from '../state/page-location.ts'
import { summarize } from '../words/change-summary.ts'
import { formatTime, percent } from '../words/numbers.ts'

export function RejectionJumps() {
  const { data } = useLoad(() => read<RejectionJumpList>('/cluster/traffic/jumps'), [], keepPolling)
  const { shown, events } = useFrozenWhileActive(data?.data ?? [], undefined)
  if (shown.length === 0) return null
  return (
    <Section
      title="Rejections have jumped"
      end={
        <a href={href('/routes', { sort: 'rejected' })}>
          {data?.omitted ? `At least ${data.omitted} more` : 'All routes'}
        </a>
      }
    >
      <ul class="found troubles" {...events}>
        {shown.map((jump) => (
          <JumpItem key={jump.route.id} jump={jump} />
        ))}
      </ul>
    </Section>
  )
}

function JumpItem({
  jump: { route, plugin, since, before, after, change },
}: {
  readonly jump: RejectionJump
}) {
  const { data } = useLoad(async () => change && readChange(change.position), [change?.position])
  return (
    <li>
      <div>
        <span class="soft">route</span>
        <a class="link" href={href(`/routes/${route.id}`)}>
          <b>{route.name ?? route.id.slice(0, 8)}</b>
        </a>
        <p>
          <span class="warn">
            ! {plugin ?? 'Troop'} has rejected {percent(after.count, after.requests)} since{' '}
            <Time at={since} format={formatTime} />, up from {percent(before.count, before.requests)}.
          </span>{' '}
          {change && (
            <>
              It began after{' '}
              <a href={href('/history', { change: change.position })}>change {change.position}</a>
              {data && `: ${summarize(data).sentence}`}.{' '}
              <ForWriters>
                <a href={href('/undo', { change: change.position })}>Undo it</a>
              </ForWriters>
            </>
          )}
        </p>
      </div>
    </li>
  )
}
