// Applies configuration files, as `troop config apply` does: first the plan, then one transaction.

import { signal } from '@preact/signals'
import { useEffect, useState } from 'preact/hooks'
import type { JsonObject } from '../../../base/json.ts'
import { decodeText } from '../../../base/text-decoding.ts'
import type { ConfigurationReport } from '../../../reports/configuration-change.ts'
import { ConfirmButton, useAction, WriteFailure } from '../parts/buttons.tsx'
import { Delivered, type Delivery, deliveryOf } from '../parts/delivery.tsx'
import { ForWriters } from '../parts/for-writers.tsx'
import { Failure, LoadingSkeleton, ViewHeading } from '../parts/view-heading.tsx'
import { RequestFailed } from '../state/admin-client.ts'
import { nodes } from '../state/cluster.ts'
import { useLoad } from '../state/loading.ts'
import { go, href } from '../state/page-location.ts'
import { postForReport } from '../state/reports.ts'
import { canWrite } from '../state/rights.ts'
import { counted, listed } from '../words/numbers.ts'
import { effectOf, FileErrors, PlannedChanges } from './file-plan.tsx'

/** The limit of a request to the Admin API. */
const bytesMax = 10 * 2 ** 20

const chosenFiles = signal<readonly File[]>([])

/** Files can be dropped on any view. Returns a function that removes the listeners. */
export function acceptDroppedFiles(): () => void {
  const ending = new AbortController()
  const accept = (event: DragEvent) => {
    if (!event.dataTransfer?.types.includes('Files')) return
    event.preventDefault()
    if (event.type !== 'drop') return
    chosenFiles.value = [...event.dataTransfer.files]
    go(href('/file'))
  }
  for (const name of ['dragover', 'drop'] as const) addEventListener(name, accept, { signal: ending.signal })
  return () => ending.abort()
}

interface Options {
  readonly prune: boolean
  readonly tags: string
  readonly skip_unknown: boolean
  readonly environment: Readonly<Record<string, string>>
}

interface Plan {
  /** The files and options that the plan was computed from. */
  readonly inputs: readonly unknown[]
  readonly body: JsonObject
  /** Names of the variables in the files. */
  readonly variables: readonly string[]
  readonly report: ConfigurationReport
}

export function FileView() {
  const files = chosenFiles.value
  const [options, setOptions] = useState<Options>({
    prune: false,
    tags: '',
    skip_unknown: false,
    environment: {},
  })
  const [done, setDone] = useState<{ readonly plan: Plan; readonly delivery: Delivery }>()
  const { data: plan, error } = useLoad(
    async () => (files.length > 0 ? requestPlan(files, options) : undefined),
    [files, options],
  )
  // The browser can't read a file again that has changed since it was chosen.
  useEffect(
    () => () => {
      chosenFiles.value = []
    },
    [],
  )
  const names = listed(files.map(({ name }) => name))
  if (done && done.plan.inputs[0] === files)
    return (
      <>
        <Delivered delivery={done.delivery}>
          <b>{names}</b> {files.length === 1 ? 'was' : 'were'} applied
        </Delivered>
        <PlannedChanges report={done.plan.report} isDone />
        <p class="acts">
          <a class="button" href={href('/routes')}>
            View routes
          </a>
        </p>
      </>
    )
  const current = plan?.inputs[0] === files && plan.inputs[1] === options && !error ? plan : undefined
  const headline = current
    ? headlineOf(names, current.report)
    : error
      ? `${names} cannot be applied`
      : `Reading ${names}`
  return (
    <>
      <ViewHeading title="File" headline={files.length === 0 ? 'Apply a configuration file' : headline}>
        Drop Kong or decK files anywhere on this page.{' '}
        {canWrite.value
          ? 'They are applied as a single change, and nothing is saved until you confirm.'
          : 'This token cannot apply files, but you can preview their changes, except for secrets.'}
      </ViewHeading>
      <OptionFields options={options} variables={plan?.variables ?? []} onChange={setOptions} />
      <Failure error={error} />
      {files.length > 0 && !current && !error && <LoadingSkeleton what="The plan" />}
      {current && (
        <>
          <FileErrors report={current.report} />
          <PlannedChanges report={current.report} />
          <ForWriters>
            <ApplyBar
              plan={current}
              onDone={(delivery) => setDone({ plan: current, delivery })}
              onReplan={() => setOptions({ ...options })}
            />
          </ForWriters>
        </>
      )}
    </>
  )
}

async function requestPlan(chosen: readonly File[], options: Options): Promise<Plan> {
  if (chosen.reduce((sum, { size }) => sum + size, 0) > bytesMax)
    throw new RequestFailed(413, { message: 'The files exceed the 10 MB limit' })
  const files = await Promise.all(chosen.map(readFile))
  const names = files.flatMap(({ text }) =>
    [...text.matchAll(/\$\{\{\s*env\s+"(\w+)"/g)].map(([, name]) => name as string),
  )
  const tags = options.tags.split(',').flatMap((tag) => tag.trim() || [])
  const body = { ...options, files, tags }
  return {
    inputs: [chosen, options],
    body,
    variables: [...new Set(names)],
    report: (await postForReport('/config/plan', body)).body,
  }
}

async function readFile(file: File): Promise<{ readonly name: string; readonly text: string }> {
  const reject = (reason: string) =>
    Promise.reject(new RequestFailed(400, { message: `${file.name} ${reason}` }))
  const bytes = await file
    .arrayBuffer()
    .catch(() => reject('cannot be read: it is a directory, or it has changed since you selected it'))
  return {
    name: file.name,
    text: decodeText(new Uint8Array(bytes)) ?? (await reject('is neither UTF-8 nor UTF-16')),
  }
}

function headlineOf(names: string, report: ConfigurationReport) {
  if (report.errors.length > 0)
    return <span class="fail">{`${names}: ${counted(report.errors.length, 'error')}`}</span>
  return `${names} would ${effectOf(report)}`
}

interface OptionProps {
  readonly options: Options
  readonly variables: readonly string[]
  readonly onChange: (options: Options) => void
}

function OptionFields({ options, variables, onChange }: OptionProps) {
  const choose = ({ currentTarget: input }: { currentTarget: HTMLInputElement }) => {
    chosenFiles.value = [...(input.files ?? [])]
    // Reset the input, so that the same file can be chosen again after it was corrected.
    input.value = ''
  }
  const flag = (name: 'prune' | 'skip_unknown', label: string) => (
    <label>
      <input
        type="checkbox"
        checked={options[name]}
        onChange={() => onChange({ ...options, [name]: !options[name] })}
      />
      {label}
    </label>
  )
  const setVariable = (name: string, value: string) =>
    onChange({ ...options, environment: { ...options.environment, [name]: value } })
  return (
    <section class="form" aria-label="Files and options">
      <div class="row">
        <span class="label">Files</span>
        <label class="button chooser">
          Choose files
          <input class="hidden" type="file" multiple onChange={choose} />
        </label>
      </div>
      <div class="row">
        <span class="label">Options</span>
        <div class="picks">
          {flag('prune', 'Delete entities that are not in the files')}
          {flag(
            'skip_unknown',
            'Skip anything that Troop does not support, even plugins that protect routes',
          )}
        </div>
      </div>
      <div class="row">
        <label for="file-tags">Tags</label>
        <div>
          <input
            class="input"
            id="file-tags"
            onChange={(event) => onChange({ ...options, tags: event.currentTarget.value })}
          />
          <p class="note">
            Only manage entities with all of these tags. Those that are not in the files are deleted.
          </p>
        </div>
      </div>
      {variables.map((name) => (
        <div key={name} class="row">
          <label for={`variable-${name}`}>{name}</label>
          <input
            class="input"
            id={`variable-${name}`}
            autocomplete="off"
            onChange={(event) => setVariable(name, event.currentTarget.value)}
          />
        </div>
      ))}
    </section>
  )
}

interface ApplyProps {
  readonly plan: Plan
  readonly onDone: (delivery: Delivery) => void
  readonly onReplan: () => void
}

function ApplyBar({ plan: { body, report }, onDone, onReplan }: ApplyProps) {
  const { isBusy, error, run } = useAction()
  const [failure, setFailure] = useState<string>()
  const apply = async () => {
    const reply = await postForReport('/config/apply', { ...body, planned_at: report.position })
    const [firstError] = reply.body.errors
    if (firstError)
      setFailure(
        `${reply.body.outcome === 'unknown' ? 'The change may or may not have been applied' : 'Not applied'}: ${firstError.message}`,
      )
    else onDone(await deliveryOf(reply.headers))
  }
  if (report.errors.length > 0 || report.changes.length === 0) return null
  const label = `Apply to ${counted(nodes.value.length, 'node')}`
  if (failure)
    return (
      <div class="save">
        <p class="fail" role="alert">
          <b>× {failure}.</b>
        </p>
        <button type="button" class="first" onClick={onReplan}>
          Plan again
        </button>
      </div>
    )
  return (
    <div class="save">
      <div>
        <b>{counted(report.changes.length, 'change')}.</b> Unchanged: {counted(report.keep, 'entity')}.
        <WriteFailure error={error} />
      </div>
      {report.delete > 0 ? (
        <ConfirmButton label={label} verb="Apply and delete" act={apply}>
          <b class="fail">Delete {counted(report.delete, 'entity')}?</b>
        </ConfirmButton>
      ) : (
        <button type="button" class="first" aria-busy={isBusy || undefined} onClick={() => run(apply)}>
          {label}
        </button>
      )}
    </div>
  )
}
