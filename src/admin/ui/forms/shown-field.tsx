// One field as text, for a token that can only read.
import type { Draft } from './draft.ts'
import type { FormField } from './form-field.ts'

interface ShownFieldProps {
  readonly draft: Draft
  readonly field: FormField
  readonly isInner: boolean
}

export function ShownField({ draft, field, isInner }: ShownFieldProps) {
  const value = draft.valueOf(field)
  const text = typeof value === 'boolean' ? (value ? 'yes' : 'no') : draft.textOf(field)
  const isCode = ['boxes', 'block', 'json'].includes(draft.notationOf(field))
  return (
    <div class={isInner ? undefined : 'row'}>
      <span class="label">{draft.labelOf(field.path)}</span>
      <p class={text === '' ? 'shown soft' : isCode ? 'shown mono' : 'shown'}>{text || 'not set'}</p>
    </div>
  )
}
