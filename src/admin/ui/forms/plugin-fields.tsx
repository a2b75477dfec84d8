// The plugins of a route, a service or a consumer, within its form.

import type { Signal } from '@preact/signals'
import { useRef } from 'preact/hooks'
import type { Row } from '../../../base/json.ts'
import { consumerGroups, consumers, type Kind, pathOf, plugins } from '../kinds.ts'
import { useAction } from '../parts/buttons.tsx'
import { DiffLines } from '../parts/diff.tsx'
import { ForWriters } from '../parts/for-writers.tsx'
import { Failure } from '../parts/view-heading.tsx'
import { type RowList, read } from '../state/admin-client.ts'
import { href } from '../state/page-location.ts'
import { readOwnPlugins, readPluginsFor } from '../state/related-rows.ts'
import { canWrite } from '../state/rights.ts'
import { documentSize, isSame } from '../words/differences.ts'
import { Draft } from './draft.ts'
import type { Editor } from './editor.ts'
import { Fields } from './fields.tsx'
import { valueAt } from './form-field.ts'
import { groupPlugins, type OfferedPlugin } from './plugin-groups.ts'
import { inRunOrder, readFields, readOfferedPlugins } from './schema.ts'

export interface PluginChoices {
  /** The plugins that are configured for this row alone, in the order in which they run. */
  readonly own: readonly { readonly row: Row; readonly summary: string }[]
  /**
   * The plugins that are configured elsewhere: for this row together with another route, service or consumer,
   * for the route's service, or globally.
   */
  readonly others: readonly Row[]
  readonly offered: readonly OfferedPlugin[]
  /** True if deleting the row would delete a plugin. */
  readonly hasPlugins: boolean
}

/** @param row  undefined for a new one */
export async function readPluginChoices(kind: Kind, row: Row | undefined): Promise<PluginChoices> {
  const nothing: RowList = { data: [], total: 0 }
  const service = valueAt(row ?? null, 'service.id')
  const [offered, ownRows, referring, ...inherited] = await Promise.all([
    readOfferedPlugins(kind === consumers || kind === consumerGroups),
    row ? readOwnPlugins(kind, row) : [],
    row ? read<RowList>(`${pathOf(kind, row)}/plugins`, { search: '' }) : nothing,
    readPluginsFor({}),
    ...(service ? [readPluginsFor({ service: String(service) })] : []),
  ])
  const own = (await inRunOrder(ownRows)).map(async (row) => ({
    row,
    summary: await summaryOf(row),
  }))
  const isOwn = ({ id }: Row) => ownRows.some((plugin) => plugin.id === id)
  const others = [...referring.data.filter((plugin) => !isOwn(plugin)), ...inherited.flat()]
  return {
    own: await Promise.all(own),
    others: await inRunOrder(others),
    offered,
    hasPlugins: referring.data.length > 0,
  }
}

/** Lists the settings that differ from their defaults, without secrets. */
async function summaryOf(row: Row): Promise<string> {
  if (!row.enabled) return 'disabled'
  const fields = await readFields(plugins, String(row.name))
  const settings = fields.flatMap(({ path, default: defaultValue, encrypted, auto }) => {
    const value = valueAt(row, path)
    const isShown = /^config\.\w+$/.test(path) && !encrypted && !auto && !isSame(value, defaultValue)
    const values = [documentSize(path, value) ?? value]
      .flat()
      .filter((one) => typeof one !== 'object' && !String(one).includes('@'))
    return isShown && values.length > 0
      ? `${path.slice('config.'.length).replaceAll('_', ' ')} ${values.join(', ')}`
      : []
  })
  return settings.join('; ')
}

export function PluginFields({
  editor,
  choices,
}: {
  readonly editor: Editor
  readonly choices: PluginChoices
}) {
  const { error, run } = useAction()
  const drafts = editor.plugins.value
  const stored = choices.own.map(({ row }) => String(row.name))
  const added = [...drafts].filter(
    ([name, draft]) => !stored.includes(name) && (draft.isChanged || !draft.stored.value),
  )
  const open = async (row: Row) =>
    editor.setPlugin(String(row.name), await Draft.open(plugins, '/plugins', String(row.id)))
  const addable = choices.offered.filter(
    ({ name }) => !stored.includes(name) && !added.some(([other]) => other === name),
  )
  return (
    <div class="row">
      <span class="label">Plugins</span>
      <div>
        {choices.own.map(({ row, summary }, i) => {
          const draft = drafts.get(String(row.name))
          const onToggle = () => draft ?? run(() => open(row))
          return (
            <details key={row.id} class="plugin" open={hasErrors(draft) || undefined} onToggle={onToggle}>
              <summary>
                <b>
                  {i + 1}. {String(row.name)}
                </b>
                <span>{summary}</span>
              </summary>
              <div class="fields">
                {draft && <Fields draft={draft} isInner />}
                <a class="link more" href={href(pathOf(plugins, row))}>
                  Open {String(row.name)} on its own page<ForWriters>, or delete it</ForWriters>
                </a>
              </div>
            </details>
          )
        })}
        {added.map(([name, draft]) => (
          <details key={name} class="plugin" open>
            <summary>
              <b>{name}</b>
              <span>new</span>
            </summary>
            <div class="fields">
              <Fields draft={draft} isInner />
              <button type="button" class="plain more" onClick={() => editor.setPlugin(name, undefined)}>
                Do not add {name}
              </button>
            </div>
          </details>
        ))}
        <ForWriters>
          <AddPlugin
            offered={addable}
            chosen={editor.chosenPlugin}
            onAdd={() => run(() => editor.addChosenPlugin())}
          />
        </ForWriters>
        {!canWrite.value && stored.length === 0 && <p class="shown soft">none</p>}
        <Failure error={error} />
        <OtherPlugins rows={choices.others} />
      </div>
      <div class="was">
        {[...drafts.values()].flatMap((draft) =>
          editor.differencesOf(draft).map((difference) => (
            <div key={`${draft.plugin} ${difference.label}`}>
              {difference.label}
              <DiffLines difference={difference} />
            </div>
          )),
        )}
        {editor.chosenPlugin.value && (
          <div>
            Plugins<ins>{editor.chosenPlugin.value}</ins>
          </div>
        )}
      </div>
    </div>
  )
}

function hasErrors(draft: Draft | undefined): boolean {
  return Object.keys(draft?.errors.value ?? {}).length > 0
}

interface AddPluginProps {
  readonly offered: readonly OfferedPlugin[]
  readonly chosen: Signal<string>
  readonly onAdd: () => void
}

/** A button opens the plugin's fields. Selecting must not, since each arrow key changes the selection. */
function AddPlugin({ offered, chosen, onAdd }: AddPluginProps) {
  const list = useRef<HTMLSelectElement>(null)
  const choose = () => {
    chosen.value = list.current?.value ?? ''
  }
  return (
    <>
      <p class="add">
        <select ref={list} class="input" aria-label="Plugin to add" value={chosen.value} onChange={choose}>
          <option value="">Choose a plugin</option>
          {groupPlugins(offered).map((group) => (
            <optgroup key={group.title} label={group.title}>
              {group.plugins.map(({ name }) => (
                <option key={name}>{name}</option>
              ))}
            </optgroup>
          ))}
        </select>
        <button type="button" onClick={() => (chosen.value === '' ? list.current?.focus() : onAdd())}>
          Add plugin
        </button>
      </p>
      <p class="note" aria-live="polite">
        {offered.find(({ name }) => name === chosen.value)?.purpose}
      </p>
    </>
  )
}

function OtherPlugins({ rows }: { readonly rows: readonly Row[] }) {
  if (rows.length === 0) return null
  return (
    <p class="note">
      Configured elsewhere:{' '}
      {rows.map((row, i) => (
        <span key={row.id}>
          {i > 0 && ', '}
          <a href={href(pathOf(plugins, row))}>{String(row.name)}</a>
        </span>
      ))}
    </p>
  )
}
