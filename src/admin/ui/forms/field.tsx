// One field of a form: the control that fits its schema, its help text, and its error.
import { useId, useState } from 'preact/hooks'
import type { Json } from '../../../base/json.ts'
import { holdsDocument } from '../../../reports/schema-documents.ts'
import { services } from '../kinds.ts'
import { DiffLines } from '../parts/diff.tsx'
import { capitalized } from '../words/numbers.ts'
import { Boxes } from './boxes.tsx'
import type { ControlProps, FieldProps } from './control-props.ts'
import { DocumentChooser } from './document-chooser.tsx'
import type { Draft } from './draft.ts'
import { formatValue, type Notation, notationOf, withLineEndsOf } from './field-text.ts'
import { type FormField, isRequired } from './form-field.ts'
import { CaCertificatePicks, choicesOf, Picks } from './picks.tsx'
import { Reference } from './reference.tsx'
import { isCaCertificateList } from './reference-text.ts'

const hints: Readonly<Record<string, string>> = {
  list: 'One per line.',
  addresses: 'One per line: a port, an address or both, such as `5432`, `10.0.0.0/8` or `10.0.0.7:5432`.',
  map: 'One `name: value` per line.',
  json: 'Enter the value as JSON.',
}

interface RowProps extends FieldProps {
  /** True for a plugin's field inside another row's form, which shows the differences itself. */
  readonly isInner: boolean
  /** The field before it has the same description. */
  readonly repeatsHelp: boolean
}

export function Field({ draft, field, isInner, repeatsHelp }: RowProps) {
  const id = useId()
  const error = draft.errors.value[field.path]
  const difference = draft.differences.value.get(field.path)
  const common = { id, 'aria-describedby': `${id}-note`, 'aria-invalid': error ? true : undefined } as const
  const choices = choicesOf(draft, field)
  const isPicked = choices !== undefined || isCaCertificateList(field)
  const label = draft.labelOf(field.path)
  return (
    <div class={isInner ? undefined : 'row'}>
      {isPicked ? (
        <span class="label" id={`${id}-label`}>
          {label}
        </span>
      ) : (
        <label for={id}>{label}</label>
      )}
      <div class={field.type === 'boolean' && field.default !== undefined ? 'flag' : undefined}>
        {choices ? (
          <Picks draft={draft} field={field} common={common} choices={choices} />
        ) : (
          <Control draft={draft} field={field} common={common} />
        )}
        {holdsDocument(field.path) && <DocumentChooser draft={draft} field={field} />}
        <p class={error ? 'note fail' : 'note'} id={`${id}-note`}>
          {error ? (
            <FieldError draft={draft} field={field} error={error} />
          ) : (
            <Help
              field={repeatsHelp ? { ...field, description: '' } : field}
              notation={isPicked || field.type === 'foreign' ? undefined : draft.notationOf(field)}
            />
          )}
        </p>
      </div>
      {difference && !isInner && (
        <div class="was">
          <DiffLines difference={difference} />
        </div>
      )}
    </div>
  )
}

function Control(props: ControlProps) {
  const { draft, field, common } = props
  const value = draft.valueOf(field)
  if (field.type === 'foreign') return <Reference {...props} />
  if (isCaCertificateList(field)) return <CaCertificatePicks {...props} />
  if (field.type === 'boolean' && field.default !== undefined)
    return (
      <input
        type="checkbox"
        {...common}
        checked={value === true}
        onChange={() => draft.set(field.path, { value: !value })}
      />
    )
  const options = field.type === 'boolean' ? [true, false] : field.one_of
  if (!options) return <Text {...props} />
  const all = field.default === undefined || value === null ? [null, ...options] : options
  const textOf = (option: Json) =>
    ({ null: 'not set', true: 'yes', false: 'no' })[String(option)] ?? String(option)
  return (
    <select
      class="input"
      {...common}
      onChange={(event) => draft.set(field.path, { value: all[event.currentTarget.selectedIndex] ?? null })}
    >
      {all.map((option) => (
        <option key={option} selected={option === value}>
          {textOf(option)}
        </option>
      ))}
    </select>
  )
}

function Text({ draft, field, common }: ControlProps) {
  const [isShown, setShown] = useState(false)
  const text = draft.textOf(field)
  const notation = draft.notationOf(field)
  if (field.encrypted && !isShown && text !== '' && !(field.path in draft.entries.value))
    return (
      <button
        type="button"
        class="secret"
        {...common}
        aria-label={`Show ${draft.labelOf(field.path)}`}
        onClick={() => setShown(true)}
      >
        Show
      </button>
    )
  if (notation === 'boxes') return <Boxes draft={draft} field={field} common={common} />
  const attributes = {
    ...common,
    class: notation === 'block' || notation === 'json' ? 'input mono' : 'input',
    value: text,
    spellcheck: false,
    autocomplete: 'off',
    autocapitalize: 'off' as const,
    placeholder: isRequired(field) ? 'required' : '',
    onInput: (event: { currentTarget: { value: string } }) =>
      draft.set(field.path, { text: withLineEndsOf(text, event.currentTarget.value) }),
    ...(draft.kind === services &&
      field.path === 'host' && { onChange: () => splitUrl(draft, draft.textOf(field)) }),
  }
  if (notation === 'line')
    return <input {...attributes} inputMode={field.type === 'integer' ? 'numeric' : undefined} />
  return <textarea {...attributes} rows={notation === 'block' ? 6 : Math.min(12, text.split('\n').length)} />
}

/** Spreads a URL that was given as the host of a service over the fields for its parts. */
function splitUrl(draft: Draft, text: string): void {
  if (!/^\s*\w+:\/\//.test(text) || !URL.canParse(text)) return
  const { protocol, hostname, port, pathname } = new URL(text)
  const parts = {
    protocol: protocol.slice(0, -1),
    host: hostname,
    port: port || (['https:', 'grpcs:'].includes(protocol) ? '443' : '80'),
    path: pathname === '/' ? '' : pathname,
  }
  for (const [path, part] of Object.entries(parts)) draft.set(path, { text: part })
}

/** @param notation  undefined if the value is picked instead of typed */
function Help({ field, notation }: { readonly field: FormField; readonly notation: Notation | undefined }) {
  const { default: value = null } = field
  const defaultNotation = notationOf(field, value)
  const defaultText =
    defaultNotation === 'json' ? '' : formatValue(field, value, defaultNotation).replaceAll('\n', ', ')
  const sentences = [
    field.description && `${capitalized(field.description).replace(/\.$/, '')}.`,
    notation && field.elements?.type !== 'integer' && hints[notation],
    defaultText &&
      defaultText.length < 40 &&
      `Default: ${{ true: 'yes', false: 'no' }[defaultText] ?? defaultText}.`,
  ]
  const parts = sentences
    .filter((sentence) => sentence)
    .join(' ')
    .split('`')
  return <>{parts.map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part))}</>
}

/** Offers the correction of the most common mistake: a path without its first slash. */
function FieldError({ draft, field, error }: FieldProps & { readonly error: string }) {
  const text = draft.textOf(field)
  const invalidPath =
    /^paths?$/.test(field.path) &&
    ['line', 'list'].includes(draft.notationOf(field)) &&
    error.includes('should start with') &&
    /^ *([^/~\s].*)$/m.exec(text)
  const correct = () => draft.set(field.path, { text: text.replace(/^ *(?=[^/~\s])/m, '/') })
  return (
    <>
      <b>× {error}</b>{' '}
      {invalidPath && (
        <button type="button" class="plain" onClick={correct}>
          Change to /{invalidPath[1]}
        </button>
      )}
    </>
  )
}
