// The form of a row, with the bar that saves it.

import type { ComponentChildren } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Row } from '../../../base/json.ts'
import type { HistoryEntry, HistoryPage } from '../../../reports/history.ts'
import type { Kind } from '../kinds.ts'
import { useAction, WriteFailure } from '../parts/buttons.tsx'
import { DiffTable } from '../parts/diff.tsx'
import { read } from '../state/admin-client.ts'
import { nodes } from '../state/cluster.ts'
import { useLoad } from '../state/loading.ts'
import { canWriteKind } from '../state/rights.ts'
import { signInStep } from '../state/sign-in.ts'
import { authorOf } from '../words/change-summary.ts'
import { ago, counted, listed } from '../words/numbers.ts'
import { ChangeNote } from './change-note.tsx'
import type { Draft } from './draft.ts'
import type { Editor, Saved } from './editor.ts'
import { Fields } from './fields.tsx'

interface FormProps {
  readonly editor: Editor
  readonly onSaved: (saved: Saved) => void
  /** More fields, which are shown below the entity's own fields. */
  readonly children?: ComponentChildren
}

export function Form(props: FormProps) {
  if (canWriteKind(props.editor.main.kind)) return <EditingForm {...props} />
  return (
    <section class="form" aria-label="Fields">
      <Fields draft={props.editor.main} />
      {props.children}
    </section>
  )
}

function EditingForm({ editor, onSaved, children }: FormProps) {
  const { isBusy, error, run } = useAction()
  const form = useRef<HTMLFormElement>(null)
  const [failedSaves, setFailedSaves] = useState(0)
  const focusError = () => form.current?.querySelector<HTMLElement>('[aria-invalid], [data-invalid]')?.focus()
  useEffect(focusError, [failedSaves])
  useUnloadWarning(editor.isChanged)
  const save = () =>
    run(async () => {
      const saved = await editor.save()
      if (saved) onSaved(saved)
      else setFailedSaves(failedSaves + 1)
    })
  const submit = (event: Event) => {
    event.preventDefault()
    void save()
  }
  const invalidLabels = editor.drafts.flatMap(invalidFieldLabels)
  const conflicting = editor.drafts.find((draft) => draft.conflict.value)
  const savedSoFar = editor.savedSoFar.map(({ label }) => label)
  const savedNote = !isBusy && savedSoFar.length > 0 && (
    <p class="warn">
      ! Already saved: {listed(savedSoFar)}.
      {editor.isUnfinished && ' The route will not match any requests until the rest is saved.'}
    </p>
  )
  return (
    <form ref={form} data-saves noValidate onSubmit={submit}>
      <section class="form" aria-label="Fields">
        <p class="will wide">Pending changes</p>
        <Fields draft={editor.main} />
        {children}
      </section>
      <div class={editor.isChanged || error ? 'save' : 'save idle'}>
        {conflicting ? (
          <Conflict editor={editor} draft={conflicting} onSave={save}>
            {savedNote}
          </Conflict>
        ) : (
          <>
            <div role="status">
              {savedNote}
              <ChangeNote editor={editor} />{' '}
              {invalidLabels.length > 0 && (
                <button type="button" class="plain fail" onClick={focusError}>
                  × {listed(invalidLabels)} {invalidLabels.length === 1 ? 'has an error' : 'have errors'}
                </button>
              )}
              <WriteFailure error={error} />
            </div>
            {/* Discarding during a save would let that save go on without the plugins. */}
            <button type="button" disabled={isBusy || !editor.isChanged} onClick={() => editor.discard()}>
              Discard
            </button>
            <button
              type="submit"
              class="first"
              aria-busy={isBusy || undefined}
              aria-disabled={
                invalidLabels.length > 0 || (editor.pending.length === 0 && !editor.isChanged) || undefined
              }
            >
              Save to {counted(nodes.value.length, 'node')}
            </button>
          </>
        )}
      </div>
    </form>
  )
}

function invalidFieldLabels(draft: Draft): string[] {
  return Object.keys(draft.errors.value).map((path) =>
    path === '' ? (draft.plugin ?? `The ${draft.kind.noun}`) : draft.labelOf(path),
  )
}

function useUnloadWarning(isNeeded: boolean): void {
  useEffect(() => {
    // Leaving for a sign-in needs no warning, since the form is restored afterwards.
    const warn = (event: Event) => signInStep.peek() === 'leaving' || event.preventDefault()
    if (isNeeded) addEventListener('beforeunload', warn)
    return () => removeEventListener('beforeunload', warn)
  }, [isNeeded])
}

/** Returns the last change of the row itself, not of its children. */
export async function readLastChange({ entity }: Kind, { id }: Row): Promise<HistoryEntry | undefined> {
  const query = { entity, id: String(id), size: 1, rows: 1, all: 'true' }
  const { data } = await read<HistoryPage>('/history', query)
  return data[0]
}

interface ConflictProps {
  readonly editor: Editor
  readonly draft: Draft
  readonly onSave: () => void
  readonly children: ComponentChildren
}

/**
 * Shows both changes. Saving then writes the changed fields alone, so all other fields keep the other
 * author's values.
 */
function Conflict({ editor, draft, onSave, children }: ConflictProps) {
  const [before, theirs] = [draft.stored.value?.row ?? null, draft.conflict.value?.row ?? {}]
  const change = useLoad(() => readLastChange(draft.kind, theirs), [theirs]).data
  const author = (change && authorOf(change)) ?? 'someone'
  const saveOnTop = () => {
    draft.acceptConflict()
    onSave()
  }
  return (
    <div class="conflict">
      <h2 class="say fail" tabIndex={-1} data-invalid>
        Not saved: {author} changed {draft.kind.nameOf(theirs)}
        {change && ` ${ago(Date.parse(change.at))}`}.
      </h2>
      <section aria-label="Their change">
        <h3>Their change</h3>
        <DiffTable differences={draft.compare(before, theirs)} />
      </section>
      <section aria-label="Your change">
        <h3>Your change</h3>
        <DiffTable differences={editor.differencesOf(draft)} />
      </section>
      {children}
      <p class="acts">
        <button type="button" class="first" onClick={saveOnTop}>
          Save my change
        </button>
        <button type="button" onClick={() => draft.discard()}>
          Discard my change
        </button>
        <span class="soft">
          Saving keeps their values in the fields you did not edit. Where you both edited a field, your value
          wins.
        </span>
      </p>
    </div>
  )
}
