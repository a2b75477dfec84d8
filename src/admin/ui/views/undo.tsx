// Reverts a change, as `troop undo` does: first the plan, then one transaction.
import { useState } from 'preact/hooks'
import type { UndoReport } from '../../../reports/undo.ts'
import { ConfirmButton, useAction, WriteFailure } from '../parts/buttons.tsx'
import { Delivered, type Delivery, deliveryOf } from '../parts/delivery.tsx'
import { Pending, Time, ViewHeading } from '../parts/view-heading.tsx'
import { nodes } from '../state/cluster.ts'
import { useLoad } from '../state/loading.ts'
import { currentLocation, href } from '../state/page-location.ts'
import { postForReport } from '../state/reports.ts'
import { authorOf } from '../words/change-summary.ts'
import { capitalized, counted, formatTimeOrDay } from '../words/numbers.ts'
import { effectOf, PlannedChanges } from './file-plan.tsx'

export function UndoView() {
  const { change = '' } = currentLocation.value.query
  if (/^\d{1,15}$/.test(change)) return <Undo key={change} position={Number(change)} />
  return (
    <ViewHeading title="Undo" headline="Choose a change to undo">
      <a href={href('/history')}>Open the history</a>
    </ViewHeading>
  )
}

/** The response to the undo request. `delivery` is set only if it was saved. */
interface UndoAttempt {
  readonly report: UndoReport
  readonly delivery?: Delivery
}

function Undo({ position }: { readonly position: number }) {
  const { data: plan, error } = useLoad(
    async () => (await postForReport<UndoReport>('/config/undo/plan', { position })).body,
    [],
  )
  const [attempt, setAttempt] = useState<UndoAttempt>()
  if (!plan) return <Pending error={error} what="The plan" />
  const { report = plan, delivery } = attempt ?? {}
  if (report.errors.length > 0) return <NotUndone position={position} report={report} />
  if (!delivery) return <UndoPlan position={position} plan={plan} onAttempt={setAttempt} />
  return (
    <>
      <Delivered delivery={delivery}>
        <b>Change {position}</b> was undone
      </Delivered>
      <PlannedChanges report={report} isDone />
      <p class="acts">
        <a class="button" href={href('/history')}>
          View the history
        </a>
      </p>
    </>
  )
}

function NotUndone({ position, report }: { readonly position: number; readonly report: UndoReport }) {
  const isUnknown = report.outcome === 'unknown'
  const headline = `Change ${position} ${isUnknown ? 'may have been undone' : 'cannot be undone'}`
  return (
    <>
      <ViewHeading title="Undo" headline={<span class="fail">{headline}</span>}>
        {isUnknown ? 'Check the history to find out.' : 'Nothing was changed.'}{' '}
        <a href={href('/history')}>View the history</a>
      </ViewHeading>
      <section aria-label="Reasons" role="alert">
        {report.errors.map(({ message, hint }) => (
          <p key={message} class="obstacle">
            <b class="fail">× {message}.</b> {hint && capitalized(hint)}
          </p>
        ))}
      </section>
    </>
  )
}

interface PlanProps {
  readonly position: number
  readonly plan: UndoReport
  readonly onAttempt: (attempt: UndoAttempt) => void
}

function UndoPlan({ position, plan, onAttempt }: PlanProps) {
  const [undone] = plan.undoes
  return (
    <>
      <ViewHeading title="Undo" headline={`Undoing change ${position} would ${effectOf(plan)}`}>
        {undone && (
          <>
            <a href={href('/history', { change: position })}>The change</a> was made by{' '}
            {authorOf(undone) ?? 'someone'}, <Time at={Date.parse(undone.at)} format={formatTimeOrDay} />.{' '}
          </>
        )}
        Nothing is saved until you confirm, and you can undo an undo.
      </ViewHeading>
      <Warnings title="This may allow requests that are currently rejected" items={plan.openings} />
      <Warnings title={counted(plan.warnings.length, 'warning')} items={plan.warnings} />
      <PlannedChanges report={plan} />
      {plan.changes.length > 0 && <UndoBar position={position} plan={plan} onAttempt={onAttempt} />}
    </>
  )
}

/** An undo can restore thousands of credentials. The plan below lists them all. */
const warningsMax = 10

interface WarningsProps {
  readonly title: string
  readonly items: readonly { readonly message: string }[]
}

function Warnings({ title, items }: WarningsProps) {
  if (items.length === 0) return null
  return (
    <div class="notice" role="alert">
      <h2 class="warn">! {title}</h2>
      {items.slice(0, warningsMax).map(({ message }, i) => (
        <p key={i}>{capitalized(message)}.</p>
      ))}
      {items.length > warningsMax && <p class="soft">And {counted(items.length - warningsMax, 'other')}.</p>}
    </div>
  )
}

function UndoBar({ position, plan, onAttempt }: PlanProps) {
  const { isBusy, error, run } = useAction()
  const opens = plan.openings.length > 0
  const undo = async () => {
    const undoRequest = { position, planned_at: plan.position, allow_opening: opens }
    const { body: report, headers } = await postForReport<UndoReport>('/config/undo', undoRequest)
    onAttempt(report.errors.length > 0 ? { report } : { report, delivery: await deliveryOf(headers) })
  }
  const label = `Undo on ${counted(nodes.value.length, 'node')}`
  return (
    <div class="save">
      <div>
        <b>{counted(plan.changes.length, 'change')}.</b>
        <WriteFailure error={error} />
      </div>
      {opens || plan.delete > 0 ? (
        <ConfirmButton label={label} verb={opens ? 'Undo and allow them' : 'Undo and delete'} act={undo}>
          <b class="fail">
            {opens
              ? 'Allow requests that are currently rejected?'
              : `Delete ${counted(plan.delete, 'entity')}?`}
          </b>
        </ConfirmButton>
      ) : (
        <button type="button" class="first" aria-busy={isBusy || undefined} onClick={() => run(undo)}>
          {label}
        </button>
      )}
    </div>
  )
}
