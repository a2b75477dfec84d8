// The view for one entity: its form and, after a save, which nodes have applied the change.

import { useEffect, useRef, useState } from 'preact/hooks'
import type { Row } from '../../../base/json.ts'
import type { HistoryEntry } from '../../../reports/history.ts'
import { describeStreamConditions } from '../../../reports/stream-conditions.ts'
import { hasManyErrors } from '../../../reports/traffic-terms.ts'
import { Draft } from '../forms/draft.ts'
import { Editor, type Saved } from '../forms/editor.ts'
import { Form, readLastChange } from '../forms/form.tsx'
import { PluginFields, readPluginChoices } from '../forms/plugin-fields.tsx'
import {
  consumerGroups,
  consumers,
  type Kind,
  keyEntity,
  keySets,
  pathOf,
  pluginOwners,
  plugins,
  pluralOf,
  referencedKinds,
  routes,
  services,
  upstreams,
} from '../kinds.ts'
import { ConfirmButton } from '../parts/buttons.tsx'
import { Delivered, deliveryOf } from '../parts/delivery.tsx'
import { DiffTable } from '../parts/diff.tsx'
import { RowProblems } from '../parts/problems.tsx'
import { Rejections, readRejections } from '../parts/rejections.tsx'
import { RowLinks, ServicesLosingTargets } from '../parts/row-links.tsx'
import { Pending, Section, Time, ViewHeading } from '../parts/view-heading.tsx'
import { read } from '../state/admin-client.ts'
import { after } from '../state/clock.ts'
import { revision } from '../state/cluster.ts'
import { keepPolling, useLoad } from '../state/loading.ts'
import { nameOf } from '../state/names.ts'
import { currentLocation, href, hrefWith } from '../state/page-location.ts'
import { type RelatedRows, readRelatedRows } from '../state/related-rows.ts'
import { canWrite, canWriteKind } from '../state/rights.ts'
import { authorOf } from '../words/change-summary.ts'
import { formatTimeOrDay } from '../words/numbers.ts'
import { GroupMembers, KeysOfSet } from './child-rows.tsx'
import { explainLinkOf } from './columns.tsx'
import { LiveRequests } from './live-requests.tsx'
import { PluginChoice } from './plugin-choice.tsx'
import { Quotas } from './quotas.tsx'
import { Credentials, KeyToTry, RouteTraffic, RowId, ServiceTraffic } from './row-details.tsx'
import { RowHeading, readRowTraffic } from './row-heading.tsx'
import { RowHistory } from './row-history.tsx'

interface EditProps {
  readonly kind: Kind
  /** The path of its list. */
  readonly list: string
  /** Its id or name, or `new`. */
  readonly item: string
}

export function EditView(props: EditProps) {
  const { query } = currentLocation.value
  if (props.kind === plugins && props.item === 'new' && !query.name) return <PluginChoice />
  return <RowView key={hrefWith({})} {...props} />
}

/** Query parameters prefill fields, which the commands of the search field rely on. */
async function openEditor(
  { kind, list, item }: EditProps,
  query: Readonly<Record<string, string>>,
): Promise<Editor> {
  const draft = await Draft.open(kind, list, item === 'new' ? undefined : item, query.name)
  for (const { path } of canWriteKind(kind) ? draft.fields : [])
    if (query[path] !== undefined) draft.set(path, { text: query[path] })
  return new Editor(draft)
}

/** Describes the owner of a new credential, target or membership, since the form has no field for it. */
async function describeOwner({ kind, list }: EditProps): Promise<string | undefined> {
  const owner = referencedKinds[kind.owner ?? '']
  if (!owner) return undefined
  const row = await read<Row>(list.split('/', 3).join('/') + (owner.query ?? ''))
  return `It will belong to the ${owner.noun} ${owner.nameOf(row)}.`
}

function RowView(props: EditProps) {
  const { kind } = props
  const [{ url, query, resumed }] = useState(() => ({
    url: hrefWith({}),
    query: currentLocation.value.query,
    resumed: Editor.resume(hrefWith({})),
  }))
  const [opened, setOpened] = useState(resumed)
  const [saved, setSaved] = useState<Saved & { readonly isDeleted?: boolean }>()
  const { data, error } = useLoad(async () => {
    const editor = opened ?? (await Editor.restore(url, kind, props.list)) ?? (await openEditor(props, query))
    setOpened(editor)
    if (opened) await Promise.allSettled(editor.drafts.map((draft) => draft.refresh()))
    const row = editor.main.stored.peek()?.row
    // Begins to read the names that the view needs.
    for (const [field, other] of Object.entries(referencedKinds)) nameOf(other, row?.[field])
    const [choices, related, owner] = await Promise.all([
      pluginOwners.includes(kind) ? readPluginChoices(kind, row) : undefined,
      readRelatedRows(kind, row),
      row ? undefined : describeOwner(props),
    ])
    return { editor, choices, related, owner }
  }, [revision.value])
  const routeIds = data?.related.routes.map(({ id }) => String(id))
  const hasRequests = kind === consumers || Boolean(routeIds?.length)
  const id = data?.editor.main.stored.value?.row.id
  const filter = { [kind.noun]: String(id) }
  const recorded = useLoad(async () => data && (id && hasRequests ? readIfQuick(filter) : null), [!data])
  const traffic = useLoad(async () => routeIds && readRowTraffic(routeIds), [routeIds?.join()], keepPolling)
  /** Decided once, so that the form does not move while someone types. */
  const beginsWithReasons = useRef<boolean | undefined>(undefined)
  // This searches the log, so the form does not wait for it.
  const version = opened?.main.stored.value
  const change = useLoad(async () => version && readLastChange(kind, version.row), [version?.tag]).data
  useEffect(() => opened?.show(url), [opened])
  useEffect(() => {
    if (!saved) return
    scrollTo(0, 0)
    document.querySelector('main')?.focus({ preventScroll: true })
  }, [saved])
  if (!data || !routeIds || [traffic, recorded].some((load) => load.data === undefined && !load.error))
    return <Pending error={error} what={`The ${kind.noun}`} />

  beginsWithReasons.current ??= Boolean(
    recorded.data?.data.length || (traffic.data && hasManyErrors(traffic.data)),
  )
  const { editor, choices, related } = data
  const row = editor.main.stored.value?.row
  const rejections = row && hasRequests && <Rejections filter={filter} initial={recorded.data} />
  const quotas = row && kind === consumers && <Quotas consumer={row} />
  if (saved && row)
    return <SavedView kind={kind} row={row} saved={saved} onEdit={() => setSaved(undefined)} />
  const remove = async () =>
    setSaved({
      delivery: await deliveryOf(await editor.main.remove()),
      differences: () => [],
      isDeleted: true,
    })
  return (
    <>
      {row ? (
        <RowHeading kind={kind} row={row} related={related} traffic={traffic.data}>
          {error?.status === 404 && <b class="fail">× It was deleted after you opened this page. </b>}
          <LastChange row={row} change={change} />
        </RowHeading>
      ) : (
        <ViewHeading headline={`New ${editor.main.plugin ?? kind.noun}`}>
          {editor.main.hint?.purpose}
          {data.owner} Nothing changes until you save.
        </ViewHeading>
      )}
      {row && <RowId row={row} />}
      {row && (
        <RowProblems ids={[row, ...(choices?.own.map((own) => own.row) ?? [])].map(({ id }) => String(id))} />
      )}
      {editor.isUnfinished && editor.savedSoFar.length === 0 && <UnfinishedRoute />}
      {beginsWithReasons.current && rejections}
      {beginsWithReasons.current && quotas}
      <Form editor={editor} onSaved={setSaved}>
        {choices && <PluginFields editor={editor} choices={choices} />}
      </Form>
      {row && kind === consumers && <Credentials consumer={row} />}
      {!beginsWithReasons.current && quotas}
      {row && kind === consumerGroups && <GroupMembers group={row} />}
      {row && kind === keySets && <KeysOfSet set={row} />}
      {row && canWriteKind(kind) && (
        <Deletion
          kind={kind}
          row={row}
          related={related}
          hasPlugins={choices?.hasPlugins ?? false}
          remove={remove}
          startsConfirming={query.remove === 'true'}
        />
      )}
      {row && kind === routes && <RouteTraffic route={String(row.id)} />}
      {kind === services && traffic.data && <ServiceTraffic traffic={traffic.data.byRoute} />}
      {row && (kind === routes || kind === consumers) && <LiveRequests filter={filter} />}
      {!beginsWithReasons.current && rejections}
      {row && <RowHistory kind={kind} id={String(row.id)} />}
    </>
  )
}

/**
 * A notice for a route whose creation was interrupted. While the form that began the save is still open, the
 * save bar shows this instead.
 */
function UnfinishedRoute() {
  return (
    <div class="notice" role="alert">
      <h2 class="warn">! This route does not match any requests because saving it was interrupted.</h2>
      <p>
        It may be missing plugins, including authentication. Add them and replace the placeholder host,
        expression or source, or delete the route.
      </p>
    </div>
  )
}

/** Reserves its line while the change is loading, so that the layout does not shift. */
function LastChange({ row, change }: { readonly row: Row; readonly change: HistoryEntry | undefined }) {
  return (
    <span class="line">
      {change && (
        <>
          Last changed{' '}
          <a href={href('/history', { q: String(row.id) })}>
            <Time at={Date.parse(change.at)} format={formatTimeOrDay} />
          </a>{' '}
          by {authorOf(change) ?? 'someone'}.
        </>
      )}
    </span>
  )
}

interface DeletionProps {
  readonly kind: Kind
  readonly row: Row
  readonly related: RelatedRows
  readonly hasPlugins: boolean
  readonly startsConfirming: boolean
  readonly remove: () => Promise<void>
}

function Deletion({ kind, row, related, hasPlugins, startsConfirming, remove }: DeletionProps) {
  if (hasPlugins && !canWrite.value)
    return (
      <section aria-label="Delete">
        <p class={startsConfirming ? 'fail' : 'soft'}>
          This {kind.noun} has plugins, so deleting it requires the admin role.
        </p>
      </section>
    )
  if (kind === services && related.routes.length > 0)
    return (
      <section aria-label="Delete">
        <p class={startsConfirming ? 'fail' : 'soft'}>
          This service cannot be deleted while routes use it. Delete or move{' '}
          <RowLinks kind={routes} rows={related.routes} /> first.
        </p>
      </section>
    )
  return (
    <section aria-label="Delete">
      <ConfirmButton
        label={`Delete this ${kind.noun}`}
        verb="Delete"
        startsConfirming={startsConfirming}
        act={remove}
      >
        <b class="fail">Delete {kind.nameOf(row)}?</b> {kind.deletion}{' '}
        {related.services.length > 0 && <ServicesLosingTargets rows={related.services} />}
      </ConfirmButton>
    </section>
  )
}

interface SavedProps {
  readonly kind: Kind
  readonly row: Row
  readonly saved: Saved & { readonly isDeleted?: boolean }
  readonly onEdit: () => void
}

function SavedView({ kind, row, saved: { delivery, differences, isDeleted }, onEdit }: SavedProps) {
  const path = pathOf(kind, row)
  const owner = referencedKinds[kind.owner ?? '']
  const link = (text: string, to: string) => (
    <a class="button" href={to}>
      {text}
    </a>
  )
  const back = owner
    ? link(`Open the ${owner.noun}`, href(path.split('/', 3).join('/')))
    : link(`All ${pluralOf(kind)}`, href(`/${kind.path}`))
  return (
    <>
      <Delivered delivery={delivery}>
        <b>{kind.nameOf(row)}</b> was {isDeleted ? 'deleted' : 'saved'}
      </Delivered>
      {kind.entity === keyEntity && !isDeleted && <KeyToTry text={String(row.key)} />}
      {isDeleted ? (
        <p class="acts">{back}</p>
      ) : (
        <Section title="What changed">
          <DiffTable differences={differences()} />
          <p class="acts">
            {currentLocation.value.path.endsWith('/new') ? (
              link(kind === upstreams ? 'Add targets' : 'View details', href(path))
            ) : (
              <button type="button" onClick={onEdit}>
                Edit again
              </button>
            )}
            {kind === services &&
              link('Add a route', href('/routes/new', { service: String(row.name ?? row.id) }))}
            {kind === routes &&
              !describeStreamConditions(row) &&
              link('Explain a request', explainLinkOf(row))}
            {back}
          </p>
        </Section>
      )}
    </>
  )
}

/** The rejections decide the layout, but the form must not wait for a node that hangs. */
function readIfQuick(filter: Parameters<typeof readRejections>[0]) {
  return Promise.race([
    readRejections(filter),
    new Promise<null>((resolve) => after(1000, () => resolve(null))),
  ])
}
