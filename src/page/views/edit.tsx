// One row: its form, and after a write the nodes that have it.
import { useEffect, useState } from 'preact/hooks'
import type { Row } from '../../base/json.ts'
import { Draft } from '../forms/draft.ts'
import { Editor, type Saved } from '../forms/editor.ts'
import { Form, readLastChange } from '../forms/form.tsx'
import { PluginFields, readPluginChoices } from '../forms/plugin-fields.tsx'
import { readPlugins } from '../forms/schema.ts'
import {
  consumers,
  idOf,
  type Kind,
  pathOf,
  plugins,
  referencedKinds,
  routes,
  services,
  upstreams,
} from '../kinds.ts'
import { EndButton } from '../parts/buttons.tsx'
import { Delivered, deliveryOf } from '../parts/delivery.tsx'
import { DiffTable } from '../parts/diff.tsx'
import { Pending, Reading, Section, Time } from '../parts/reading.tsx'
import { revision } from '../state/cluster.ts'
import { useLoad } from '../state/loading.ts'
import { nameOf } from '../state/names.ts'
import { href, hrefWith, place } from '../state/place.ts'
import { authorOf } from '../words/change-summary.ts'
import { filterTerm } from '../words/filter.ts'
import { momentOf } from '../words/numbers.ts'
import { explainLinkOf } from './columns.tsx'
import { Credentials, RouteTraffic } from './row-details.tsx'

interface EditProps {
  readonly kind: Kind
  /** The path of its list. */
  readonly list: string
  /** Its id or name, or `new`. */
  readonly item: string
}

export function EditView(props: EditProps) {
  const { query } = place.value
  if (props.kind === plugins && props.item === 'new' && !query.name) return <PluginChoice />
  return <RowView key={hrefWith({})} {...props} />
}

function PluginChoice() {
  const { data, error } = useLoad(readPlugins, [])
  if (!data) return <Pending error={error} what="The list of plugins" />
  return (
    <>
      <Reading sentence="Which plugin should run?" />
      <ul class="choices">
        {Object.keys(data)
          .sort()
          .map((name) => (
            <li key={name}>
              <a data-row href={hrefWith({ name })}>
                {name}
              </a>
            </li>
          ))}
      </ul>
    </>
  )
}

/** Parameters of the URL fill fields in, as for the commands of the search field. */
async function openEditor(
  { kind, list, item }: EditProps,
  query: Readonly<Record<string, string>>,
): Promise<Editor> {
  const draft = await Draft.open(kind, list, item === 'new' ? undefined : item, query.name)
  for (const { path } of draft.fields) if (query[path] !== undefined) draft.set(path, { text: query[path] })
  return new Editor(draft)
}

function RowView(props: EditProps) {
  const { kind } = props
  const [{ url, query, resumed }] = useState(() => ({
    url: hrefWith({}),
    query: place.value.query,
    resumed: Editor.resume(hrefWith({})),
  }))
  const [opened, setOpened] = useState(resumed)
  const [saved, setSaved] = useState<Saved & { readonly isDeleted?: boolean }>()
  const { data, error } = useLoad(async () => {
    const editor = opened ?? (await openEditor(props, query))
    setOpened(editor)
    if (opened) await Promise.allSettled(editor.drafts.map((draft) => draft.refresh()))
    const row = editor.main.stored.peek()?.row
    // Begins to read the names that the view needs.
    for (const [field, other] of Object.entries(referencedKinds)) nameOf(other, row?.[field])
    const hasPlugins = row && [routes, services, consumers].includes(kind)
    return { editor, choices: hasPlugins ? await readPluginChoices(kind, row) : undefined }
  }, [revision.value])
  // This searches the log, so the form does not wait for it.
  const version = opened?.main.stored.value
  const change = useLoad(async () => version && readLastChange(version.row), [version?.tag]).data
  useEffect(() => () => opened?.suspend(url), [opened])
  useEffect(() => {
    if (!saved) return
    scrollTo(0, 0)
    document.querySelector('main')?.focus({ preventScroll: true })
  }, [saved])
  if (!data) return <Pending error={error} what={`The ${kind.noun}`} />

  const { editor, choices } = data
  const row = editor.main.stored.value?.row
  if (saved && row) return <SavedView {...{ kind, row, saved }} onEdit={() => setSaved(undefined)} />
  const remove = async () =>
    setSaved({ delivery: await deliveryOf(await editor.main.remove()), differences: [], isDeleted: true })
  return (
    <>
      <Reading sentence={row ? kind.nameOf(row) : `New ${editor.main.plugin ?? kind.noun}`}>
        {row ? <Relations kind={kind} row={row} /> : 'Nothing changes until it is saved.'}{' '}
        {error?.status === 404 && <b class="fail">× It has been deleted meanwhile. </b>}
        <span class="line" hidden={!row}>
          {change && (
            <>
              Last changed{' '}
              <a href={href('/history', { q: String(row?.id) })}>
                <Time at={change.event.at} format={momentOf} />
              </a>{' '}
              by {authorOf(change.event) ?? 'someone'}.
            </>
          )}
        </span>
      </Reading>
      <Form editor={editor} onSaved={setSaved}>
        {choices && <PluginFields editor={editor} choices={choices} />}
      </Form>
      {row && kind === consumers && <Credentials consumer={row} />}
      {row && (
        <section aria-label="Delete">
          <EndButton
            label={`Delete this ${kind.noun}`}
            verb="Delete"
            startsAsking={query.remove === 'true'}
            act={remove}
          >
            <b class="fail">Delete {kind.nameOf(row)} for good?</b> {kind.deletion}
          </EndButton>
        </section>
      )}
      {row && kind === routes && <RouteTraffic route={String(row.id)} />}
    </>
  )
}

/** Says what the row is, with links to the rows that it belongs to. */
function Relations({ kind, row }: { readonly kind: Kind; readonly row: Row }) {
  const links = Object.entries(referencedKinds).flatMap(([field, other]) =>
    row[field] ? [{ other, id: idOf(row[field]), name: nameOf(other, row[field]) }] : [],
  )
  return (
    <>
      {/^[aeiouO]/.test(kind.noun) ? 'An' : 'A'} {kind.noun}
      {links.map(({ other, id, name }, i) => (
        <span key={id}>
          {i === 0 ? (kind.owner ? ' of' : ' for') : ' and'} the {other.noun}{' '}
          <a href={href(`/${other.path}/${id}`)}>{name || id?.slice(0, 8)}</a>
        </span>
      ))}
      {kind === plugins && links.length === 0 && ' for all requests'}.{' '}
      {kind === services && (
        <a href={href('/routes', { q: filterTerm('service', String(row.name ?? row.id)) })}>
          See its routes.
        </a>
      )}
      {kind === upstreams && <a href={href(pathOf(kind, row))}>See its targets.</a>}
    </>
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
    : link(`All ${kind.path}`, href(`/${kind.path}`))
  return (
    <>
      <Delivered delivery={delivery}>
        <b>{kind.nameOf(row)}</b> is {isDeleted ? 'deleted' : 'saved'}
      </Delivered>
      {isDeleted ? (
        <p class="acts">{back}</p>
      ) : (
        <Section title="What changed">
          <DiffTable differences={differences} />
          <p class="acts">
            {place.value.path.endsWith('/new') ? (
              link(kind === upstreams ? 'Add its targets' : 'Open it', href(path))
            ) : (
              <button type="button" onClick={onEdit}>
                Edit again
              </button>
            )}
            {kind === services &&
              link('Add a route', href('/routes/new', { service: String(row.name ?? row.id) }))}
            {kind === routes && link('Explain a request', explainLinkOf(row))}
            {back}
          </p>
        </Section>
      )}
    </>
  )
}
