// A consumer's remaining quotas, which an administrator can reset.
import { useState } from 'preact/hooks'
import type { Row } from '../../../base/json.ts'
import { describeLimit, type PeriodUsage, type PeriodUsages } from '../../../model/limit-usage.ts'
import { pathOf, plugins } from '../kinds.ts'
import { ConfirmButton } from '../parts/buttons.tsx'
import { ForWriters } from '../parts/for-writers.tsx'
import { Failure, Section } from '../parts/view-heading.tsx'
import { request } from '../state/admin-client.ts'
import { revision } from '../state/cluster.ts'
import { readConsumerLimits } from '../state/consumer-limits.ts'
import { useLoad } from '../state/loading.ts'
import { href } from '../state/page-location.ts'
import { nodeName } from '../words/node-name.ts'
import { counted, formatInteger, listed } from '../words/numbers.ts'
import { pluginScope } from './columns.tsx'

interface Usage {
  readonly periods?: PeriodUsages
  readonly nodes?: Readonly<Record<string, PeriodUsages>>
}

/** Each quota costs a request, which may go to all nodes. */
const quotasPerPage = 10

/** Reads run one at a time, so that an unresponsive counter store cannot use up the browser's connections. */
const reads = { last: Promise.resolve() as Promise<unknown> }

export function Quotas({ consumer }: { readonly consumer: Row }) {
  const { data, error } = useLoad(() => readConsumerLimits(consumer), [revision.value])
  const [shownMax, setShownMax] = useState(quotasPerPage)
  const [refreshes, setRefreshes] = useState(0)
  const all = data?.plugins ?? []
  if (all.length === 0 && !data?.isPartial && !error) return null
  const shown = all.slice(0, shownMax)
  return (
    <Section
      title="Quotas"
      note={shown.length < all.length && `${shown.length} of ${formatInteger(all.length)}`}
    >
      <Failure error={error} />
      <ul class="quotas">
        {shown.map((plugin) => (
          <li key={plugin.id}>
            <p>
              <a href={href(pathOf(plugins, plugin))}>{String(plugin.instance_name ?? plugin.name)}</a>
              <span class="soft">{pluginScope(plugin)}</span>
            </p>
            <Quota plugin={plugin} consumer={consumer} refreshes={refreshes} />
          </li>
        ))}
      </ul>
      {data?.isPartial && (
        <p class="note">There are too many limits to check, so some may be missing here.</p>
      )}
      <p class="acts">
        <button type="button" onClick={() => setRefreshes(refreshes + 1)}>
          Refresh
        </button>
        {shown.length < all.length && (
          <button type="button" onClick={() => setShownMax(shownMax + quotasPerPage)}>
            Show more
          </button>
        )}
      </p>
    </Section>
  )
}

interface QuotaProps {
  readonly plugin: Row
  readonly consumer: Row
  readonly refreshes: number
}

function Quota(props: QuotaProps) {
  const { plugin } = props
  const [first, ...others] = describeLimit(plugin)?.identifiers ?? []
  const isFixed = (identifier: string) => identifier === 'path' || plugin[identifier.replace('-', '_')]
  if (first === 'consumer' && others.every(isFixed)) return <ConsumerQuota {...props} />
  return <p class="soft">Counted by {listed([String(first), ...others], 8)}. Use the Admin API to view it.</p>
}

function ConsumerQuota({ plugin, consumer, refreshes }: QuotaProps) {
  const path = `${pathOf(plugins, plugin)}/usage/${consumer.id}`
  const [reset, setReset] = useState<{ readonly count: number; readonly headers?: Headers }>({ count: 0 })
  const { data, error } = useLoad(() => {
    const reply = reads.last.then(() => request<Usage>('GET', path))
    reads.last = reply.catch(() => {})
    return reply
  }, [JSON.stringify(plugin), refreshes, reset])
  const act = async () => {
    const { headers } = await request('PATCH', path, { body: { spent: 0 } })
    setReset({ count: reset.count + 1, headers })
  }
  const nodesNotRead = data && laggingOf(data.headers)
  const nodesNotReset = reset.headers && laggingOf(reset.headers)
  return (
    <>
      <div>
        {error ? <p class="fail">× {error.message}.</p> : data && <Remaining usage={data.body} />}
        {nodesNotRead && <p class="warn">! The count is unknown on {nodesNotRead}.</p>}
        <p role="status" class={nodesNotReset ? 'fail' : 'soft'}>
          {nodesNotReset
            ? `× The reset was not confirmed by ${nodesNotReset}, so the old count may return. Reset it again later.`
            : reset.headers && 'The quota was reset.'}
        </p>
      </div>
      <ForWriters>
        <ConfirmButton key={reset.count} label="Reset" verb="Reset quota" act={act}>
          Set this consumer's usage to 0? This also affects limits that share the counter.
        </ConfirmButton>
      </ForWriters>
    </>
  )
}

/** With local counters, each period shows the node that has the least left. */
function Remaining({ usage: { periods = {}, nodes } }: { readonly usage: Usage }) {
  const each = nodes ? Object.values(nodes) : [periods]
  const least = new Map<string, PeriodUsage>()
  for (const [name, usage] of each.flatMap((usages) => Object.entries(usages)))
    if (usage.remaining <= (least.get(name)?.remaining ?? usage.remaining)) least.set(name, usage)
  return (
    <>
      {[...least].map(([name, { remaining, limit, reserved }]) => (
        <p key={name}>
          {name}: <b class={remaining === 0 ? 'fail' : undefined}>{formatInteger(remaining)}</b> of{' '}
          {formatInteger(limit)} left
          {reserved > 0 && `, ${formatInteger(reserved)} reserved`}
        </p>
      ))}
      {each.length > 1 && <p class="note">Lowest of {counted(each.length, 'node')} that count separately</p>}
    </>
  )
}

function laggingOf(headers: Headers): string | undefined {
  const [applied = 0, of = 0] = headers.get('X-Troop-Applied')?.split('/').map(Number) ?? []
  const names = headers.get('X-Troop-Lagging')?.split(', ')
  return names && listed(names.map(nodeName), 3, of - applied)
}
