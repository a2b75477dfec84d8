// A consumer's remaining quotas, which an administrator can reset.
import { useEffect, useState } from 'preact/hooks'
import type { Row } from '../../../base/json.ts'
import { describeLimit, type PeriodUsage, type PeriodUsages } from '../../../model/limit-usage.ts'
import { credentials, pathOf, plugins } from '../kinds.ts'
import { ConfirmButton } from '../parts/buttons.tsx'
import { ForWriters } from '../parts/for-writers.tsx'
import { Failure, Section } from '../parts/view-heading.tsx'
import { request } from '../state/admin-client.ts'
import { revision } from '../state/cluster.ts'
import { type ConsumerLimit, readConsumerLimits } from '../state/consumer-limits.ts'
import { useLoad } from '../state/loading.ts'
import { href } from '../state/page-location.ts'
import { nodeName } from '../words/node-name.ts'
import { counted, formatInteger, listed } from '../words/numbers.ts'
import { pluginScope } from './columns.tsx'

interface Usage {
  readonly periods?: PeriodUsages
  readonly nodes?: Readonly<Record<string, PeriodUsages>>
}

const quotasPerPage = 10
/** How many quotas are read beyond the shown ones, to find those that are used up. Each costs a request. */
const readAheadMax = 190

/** Reads run one at a time, so that an unresponsive counter store cannot use up the browser's connections. */
const reads = { last: Promise.resolve() as Promise<unknown> }

export function Quotas({ consumer }: { readonly consumer: Row }) {
  const { data, error } = useLoad(() => readConsumerLimits(consumer), [revision.value, credentials.value])
  const [shownMax, setShownMax] = useState(quotasPerPage)
  const [refreshes, setRefreshes] = useState(0)
  /** By key. A quota stays first after its reset, so that it does not move away from the pointer. */
  const [usedUp, setUsedUp] = useState<Readonly<Record<string, boolean>>>({})
  const all = (data?.limits ?? []).map((limit) => ({
    limit,
    name: `${titleOf(limit)} ${pluginScope(limit.plugin)}`,
  }))
  if (all.length === 0 && !data?.isPartial && !error) return null
  const rank = ({ key }: ConsumerLimit) => Number(usedUp[key] ?? false)
  all.sort((a, b) => rank(b.limit) - rank(a.limit) || collator.compare(a.name, b.name))
  const unchecked = all.filter(({ limit }) => limit.path && !(limit.key in usedUp)).length
  return (
    <Section
      title="Quotas"
      note={
        shownMax < all.length &&
        `${shownMax} of ${formatInteger(all.length)}, used-up ones first${unchecked > 0 ? `; ${formatInteger(unchecked)} not checked yet` : ''}`
      }
    >
      <Failure error={error} />
      <ul class="quotas">
        {all
          .slice(0, shownMax + readAheadMax)
          .map(({ limit, limit: { key, plugin, credential, path } }, i) => (
            <li key={key} hidden={i >= shownMax}>
              <p>
                <a href={href(pathOf(plugins, plugin))}>{titleOf(limit)}</a>
                <span class="soft">{pluginScope(plugin)}</span>
                {credential && <span class="soft">{describeCredential(credential)}</span>}
              </p>
              {path ? (
                <Quota
                  path={path}
                  version={JSON.stringify([plugin, refreshes])}
                  onRead={(isUsedUp) =>
                    setUsedUp((before) => ({ ...before, [key]: before[key] || isUsedUp }))
                  }
                />
              ) : (
                <p class="soft">{describeUnread(plugin)}</p>
              )}
            </li>
          ))}
      </ul>
      {data?.isPartial && (
        <p class="note">There are too many limits or credentials to check, so some may be missing here.</p>
      )}
      <p class="acts">
        <button type="button" onClick={() => setRefreshes(refreshes + 1)}>
          Refresh
        </button>
        {shownMax < all.length && (
          <button type="button" onClick={() => setShownMax(shownMax + quotasPerPage)}>
            Show more
          </button>
        )}
      </p>
    </Section>
  )
}

const collator = new Intl.Collator('en', { numeric: true })

function titleOf({ plugin }: ConsumerLimit): string {
  return String(plugin.instance_name ?? plugin.name)
}

/** The credential id distinguishes API keys that are masked or too short to show. */
function describeCredential({ kind, row }: NonNullable<ConsumerLimit['credential']>): string {
  return `per credential: ${kind.nameOf(row)}, ID ${String(row.id).slice(0, 8)}`
}

function describeUnread(plugin: Row): string {
  const identifiers = describeLimit(plugin)?.identifiers
  if (!identifiers) return 'It limits concurrent requests, and has no quota.'
  return `Counted by ${listed(identifiers, 8)}. Use the Admin API to view it.`
}

interface QuotaProps {
  readonly path: string
  /** The quota usage is fetched again when this value changes. */
  readonly version: string
  readonly onRead: (isUsedUp: boolean) => void
}

function Quota({ path, version, onRead }: QuotaProps) {
  const [reset, setReset] = useState<{ readonly count: number; readonly headers?: Headers }>({ count: 0 })
  const [unmount] = useState(() => new AbortController())
  useEffect(() => () => unmount.abort(), [])
  const { data, error } = useLoad(async () => {
    const pending = reads.last.then(() => (unmount.signal.aborted ? undefined : request<Usage>('GET', path)))
    reads.last = pending.catch(() => {})
    const reply = await pending
    if (reply) onRead(leastOf(reply.body).some(([, { remaining }]) => remaining === 0))
    return reply
  }, [version, reset])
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
          Set this usage to 0? This also affects limits that share the counter.
        </ConfirmButton>
      </ForWriters>
    </>
  )
}

/** With local counters, each period shows the node that has the least left. */
function leastOf({ periods = {}, nodes }: Usage): [period: string, PeriodUsage][] {
  const each = nodes ? Object.values(nodes) : [periods]
  const least = new Map<string, PeriodUsage>()
  for (const [name, usage] of each.flatMap((usages) => Object.entries(usages)))
    if (usage.remaining <= (least.get(name)?.remaining ?? usage.remaining)) least.set(name, usage)
  return [...least]
}

function Remaining({ usage }: { readonly usage: Usage }) {
  const nodeCount = Object.keys(usage.nodes ?? {}).length
  return (
    <>
      {leastOf(usage).map(([name, { remaining, limit, reserved }]) => (
        <p key={name}>
          {name}: <b class={remaining === 0 ? 'fail' : undefined}>{formatInteger(remaining)}</b> of{' '}
          {formatInteger(limit)} left
          {reserved > 0 && `, ${formatInteger(reserved)} reserved`}
        </p>
      ))}
      {nodeCount > 1 && <p class="note">Lowest of {counted(nodeCount, 'node')} that count separately</p>}
    </>
  )
}

function laggingOf(headers: Headers): string | undefined {
  const [applied = 0, of = 0] = headers.get('X-Troop-Applied')?.split('/').map(Number) ?? []
  const names = headers.get('X-Troop-Lagging')?.split(', ')
  return names && listed(names.map(nodeName), 3, of - applied)
}
