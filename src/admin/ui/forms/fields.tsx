// The fields of a draft: the main ones, and the others folded away.

import { useState } from 'preact/hooks'
import type { Row } from '../../../base/json.ts'
import { canWriteKind } from '../state/rights.ts'
import { isSame } from '../words/differences.ts'
import { counted } from '../words/numbers.ts'
import type { Draft } from './draft.ts'
import { Field } from './field.tsx'
import { hasEffect, mainFieldsOf } from './field-choice.ts'
import { type FormField, valueAt } from './form-field.ts'
import { ManualLink } from './manual-link.tsx'
import { ShownField } from './shown-field.tsx'

/** @param isInner  for a plugin within another row's form; it shows the fields that are configured first */
export function Fields({ draft, isInner = false }: { readonly draft: Draft; readonly isInner?: boolean }) {
  const [isOpened, setOpened] = useState(false)
  const { main, others } = arrange(draft, isInner)
  const needsOthers = others.some((field) => isTouched(draft, field))
  if (needsOthers && !isOpened) setOpened(true)
  const rowError = draft.errors.value['']
  const FieldRow = canWriteKind(draft.kind) ? Field : ShownField
  return (
    <>
      {[...main, ...(isOpened ? others : [])].map((field, i, shown) => (
        <FieldRow
          key={field.path}
          draft={draft}
          field={field}
          isInner={isInner}
          repeatsHelp={field.description === shown[i - 1]?.description}
        />
      ))}
      <p class="more offers">
        {others.length > 0 && (
          <button type="button" class="plain" aria-expanded={isOpened} onClick={() => setOpened(!isOpened)}>
            {isOpened ? 'Fewer fields' : counted(others.length, 'more field')}
          </button>
        )}
        <ManualLink draft={draft} />
      </p>
      {rowError && (
        <p class="more note fail" tabIndex={-1} data-invalid>
          <b>× {rowError}</b>
        </p>
      )}
    </>
  )
}

/** A field that has an error or was typed into is always shown, since a save depends on it. */
function arrange(draft: Draft, isInner: boolean): Record<'main' | 'others', readonly FormField[]> {
  const { kind, hint, fields, protocols } = draft
  const row = draft.stored.value?.row
  const subject = { kind, hint, protocols, hasExpression: Boolean(row?.expression) }
  const all = fields
    .filter(({ path }) => !isInner || /^(config\.|enabled$)/.test(path))
    .filter((field) => hasEffect(subject, field) || isTouched(draft, field))
  const configured = row ? all.filter((field) => isConfigured(row, field)) : []
  const commonFields = isInner && configured.length > 0 ? [] : mainFieldsOf(subject, all)
  const main = [...new Set([...commonFields, ...configured])]
  return { main, others: all.filter((field) => !main.includes(field)) }
}

function isTouched({ errors, entries }: Draft, { path }: FormField): boolean {
  return path in errors.value || path in entries.value
}

function isConfigured(row: Row, field: FormField): boolean {
  const isUnset = field.optionalRecords?.some((record) => valueAt(row, record) === null)
  return !isUnset && !isSame(valueAt(row, field.path), field.default)
}
