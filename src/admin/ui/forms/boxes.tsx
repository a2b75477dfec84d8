// A form control for a list or map, with one text box per element. Used for code, and for other strings that
// do not fit on one line.
import type { ControlProps } from './control-props.ts'
import { type Box, withLineEndsOf } from './field-text.ts'

const emptyBox: Box = { name: '', text: '' }

/** A longer text scrolls, so that the other fields stay in reach. */
const maxRows = 24
const codeRowsMin = 4

const plainTyping = { spellcheck: false, autocomplete: 'off', autocapitalize: 'off' } as const

export function Boxes({ draft, field, common }: ControlProps) {
  const existing = draft.boxesOf(field)
  const boxes = existing.length > 0 ? existing : [emptyBox]
  const set = (next: readonly Box[]) => draft.set(field.path, { boxes: next })
  const label = draft.labelOf(field.path)
  return (
    <div class="boxes">
      {boxes.map(({ name, text }, i) => (
        <div key={i}>
          {field.type === 'map' && (
            <input
              class="input"
              {...plainTyping}
              aria-label={`${label}, name ${i + 1}`}
              placeholder="name"
              value={name}
              onInput={(event) => set(boxes.with(i, { name: event.currentTarget.value, text }))}
            />
          )}
          <textarea
            class="input mono"
            {...plainTyping}
            {...common}
            {...(i > 0 && { id: `${common.id}-${i}`, 'aria-label': `${label}, entry ${i + 1}` })}
            rows={Math.min(maxRows, Math.max(field.hasCode ? codeRowsMin : 0, text.split('\n').length + 1))}
            value={text}
            onInput={(event) =>
              set(boxes.with(i, { name, text: withLineEndsOf(text, event.currentTarget.value) }))
            }
          />
          {existing.length > 0 && (
            <button
              type="button"
              class="plain"
              aria-label={`Remove entry ${i + 1} from ${label}`}
              onClick={() => set(boxes.toSpliced(i, 1))}
            >
              Remove
            </button>
          )}
          {i === existing.length - 1 && (
            <button
              type="button"
              class="plain"
              aria-label={`Add an entry to ${label}`}
              onClick={() => set([...boxes, emptyBox])}
            >
              Add an entry
            </button>
          )}
        </div>
      ))}
    </div>
  )
}
