// The plan of configuration files, and their errors.
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import type {
  ConfigurationReport,
  ReportedChange,
  ReportedError,
} from '../../../reports/configuration-change.ts'
import { DiffLines } from '../parts/diff.tsx'
import { Section } from '../parts/view-heading.tsx'
import { reportedDifference } from '../words/differences.ts'
import { capitalized, formatInteger, listed } from '../words/numbers.ts'

/** How many rows are shown at first, since a plan can have 20,000. */
const initialRows = 100

/** Deletes come first, since they need the closest look. */
const titles = {
  delete: ['To delete', 'Deleted'],
  update: ['To change', 'Changed'],
  create: ['To create', 'Created'],
} as const

/** Summarizes a plan, e.g. `create 2 and delete 1 entity`. */
export function effectOf(report: ConfigurationReport): string {
  const counts = Object.entries({ create: report.create, change: report.update, delete: report.delete })
  const parts = counts.flatMap(([verb, count]) => (count > 0 ? `${verb} ${formatInteger(count)}` : []))
  const noun = counts.findLast(([, count]) => count > 0)?.[1] === 1 ? 'entity' : 'entities'
  return parts.length > 0 ? `${listed(parts)} ${noun}` : 'change nothing'
}

export function PlannedChanges({
  report,
  isDone = false,
}: {
  readonly report: ConfigurationReport
  readonly isDone?: boolean
}) {
  return (
    <>
      {Object.entries(titles).map(([action, [planned, done]]) => (
        <Rows
          key={action}
          title={isDone ? done : planned}
          rows={report.changes.filter((change) => change.action === action)}
          cells={changeCells}
        />
      ))}
    </>
  )
}

export function FileErrors({ report }: { readonly report: ConfigurationReport }) {
  return (
    <>
      <Rows title="Errors" rows={report.errors} cells={(error) => errorCells(error, 'fail', '×')} />
      <Rows title="Warnings" rows={report.warnings} cells={(warning) => errorCells(warning, 'warn', '!')} />
    </>
  )
}

function changeCells({ action, label, fields }: ReportedChange) {
  return (
    <>
      <th scope="row" class={action === 'delete' ? 'fail' : undefined}>
        {label}
        {/^plugin \S+$/.test(label) && ' for all requests'}
      </th>
      <td>
        {Object.entries(fields).map(([path, field]) => {
          const difference = reportedDifference(path, field)
          return (
            <span key={path} class="field">
              <span class="soft">{difference.label}</span> <DiffLines difference={difference} />
            </span>
          )
        })}
      </td>
    </>
  )
}

function errorCells({ file, line, entity, field, message, hint }: ReportedError, tone: string, sign: string) {
  return (
    <>
      <th scope="row">
        {file ?? 'All files'}
        {line !== null && `, line ${line}`}
      </th>
      <td>
        <b class={tone}>
          {sign} {[entity, field, message].filter((part) => part).join(': ')}.
        </b>{' '}
        {hint && `${capitalized(hint).replace(/(?<![?.])$/, '.')}`}
      </td>
    </>
  )
}

interface RowsProps<Row> {
  readonly title: string
  readonly rows: readonly Row[]
  readonly cells: (row: Row) => ComponentChildren
}

function Rows<Row>({ title, rows, cells }: RowsProps<Row>) {
  const [count, setCount] = useState(initialRows)
  if (rows.length === 0) return null
  return (
    <Section title={title} note={formatInteger(rows.length)}>
      <table class="list plan">
        <tbody>
          {rows.slice(0, count).map((row, i) => (
            <tr key={i}>{cells(row)}</tr>
          ))}
        </tbody>
      </table>
      {count < rows.length && (
        <button type="button" class="plain" onClick={() => setCount(count * 4)}>
          Show more ({formatInteger(rows.length - count)} remaining)
        </button>
      )}
    </Section>
  )
}
