// The control for a reference to another row.
import { useState } from 'preact/hooks'
import { kindOfEntity } from '../kinds.ts'
import { type RowList, read } from '../state/admin-client.ts'
import { useLoad } from '../state/loading.ts'
import { nameOf } from '../state/names.ts'
import { href } from '../state/page-location.ts'
import type { ControlProps } from './control-props.ts'
import { isRequired } from './form-field.ts'
import { isUuid } from './reference-text.ts'

/** Takes a name or an id, and suggests rows while the user types. */
export function Reference({ draft, field, common }: ControlProps) {
  const [hasFocus, setFocus] = useState(false)
  const kind = kindOfEntity(field.reference ?? '')
  const text = draft.textOf(field)
  const { data } = useLoad(
    async () =>
      kind && hasFocus
        ? read<RowList>(`/${kind.commonPath ?? kind.path}`, { search: text, size: 20 })
        : undefined,
    [text, hasFocus],
  )
  return (
    <>
      <input
        class="input"
        {...common}
        list={`${common.id}-rows`}
        autocomplete="off"
        spellcheck={false}
        placeholder={isRequired(field) ? 'required' : 'none'}
        value={text}
        onFocus={() => setFocus(true)}
        onInput={(event) => draft.set(field.path, { text: event.currentTarget.value })}
      />
      <datalist id={`${common.id}-rows`}>
        {data?.data.map((row) => (
          <option key={row.id} value={String(row[kind?.key ?? 'id'] ?? row.id)}>
            {kind?.nameOf(row)}
          </option>
        ))}
      </datalist>
      {kind && !kind.owner && isUuid(text) && (
        <p class="note">
          <a href={href(`/${kind.path}/${text}`)}>
            Open the {kind.noun} {nameOf(kind, text)}
          </a>
        </p>
      )}
    </>
  )
}
