// Summarizes what saving will do, next to the Save button. For some changes, a count of fields is not
// informative enough.
import { plugins, referencedKinds, upstreams } from '../kinds.ts'
import { ServicesLosingTargets } from '../parts/row-links.tsx'
import { read } from '../state/admin-client.ts'
import { revision } from '../state/cluster.ts'
import { useLoad } from '../state/loading.ts'
import { readServicesOf } from '../state/related-rows.ts'
import { counted } from '../words/numbers.ts'
import type { Draft } from './draft.ts'
import type { Editor } from './editor.ts'

export function ChangeNote({ editor }: { readonly editor: Editor }) {
  const { main } = editor
  const stored = main.stored.value?.row
  const changed = main.differences.value
  const isMoved = Object.keys(referencedKinds).some((field) => changed.has(field))
  if (main.kind === plugins && (!stored || isMoved)) return <PluginScope draft={main} />
  if (!stored) return <b>New {main.kind.noun}.</b>
  const differences = editor.drafts.flatMap((draft) => editor.differencesOf(draft))
  const count = differences.length + (editor.chosenPlugin.value ? 1 : 0)
  return (
    <>
      <b>{count === 0 ? 'No changes' : counted(count, 'change')}.</b>{' '}
      {main.kind === upstreams && changed.has('name') && <Renaming name={String(stored.name)} />}
    </>
  )
}

function PluginScope({ draft }: { readonly draft: Draft }) {
  const routes = useLoad(() => read<{ total: number }>('/tag-counts/routes'), [revision.value]).data
  const scopes = draft.fields
    .filter((field) => field.path in referencedKinds && draft.valueOf(field) !== null)
    .map((field) => `the ${field.path} ${draft.textOf(field)}`)
  const all = `all requests${routes ? ` (${counted(routes.total, 'route')})` : ''}`
  return (
    <b>
      {draft.plugin} will be configured for {scopes.join(' and ') || all}.
    </b>
  )
}

function Renaming({ name }: { readonly name: string }) {
  const services = useLoad(() => readServicesOf(name), [name, revision.value]).data ?? []
  if (services.length === 0) return null
  return (
    <p class="warn">
      ! <ServicesLosingTargets rows={services} />
    </p>
  )
}
