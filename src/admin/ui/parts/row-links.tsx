// Renders the names of rows inline, each as a link.
import type { Row } from '../../../base/json.ts'
import { type Kind, pathOf, services } from '../kinds.ts'
import { href } from '../state/page-location.ts'
import { formatInteger } from '../words/numbers.ts'

const linksMax = 5

export function RowLinks({ kind, rows }: { readonly kind: Kind; readonly rows: readonly Row[] }) {
  return (
    <>
      {rows.slice(0, linksMax).map((row, i) => (
        <span key={row.id}>
          {i > 0 && ', '}
          <a href={href(pathOf(kind, row))}>{kind.nameOf(row)}</a>
        </span>
      ))}
      {rows.length > linksMax && ` and ${formatInteger(rows.length - linksMax)} more`}
    </>
  )
}

/** @param rows  the services of an upstream that is renamed or deleted */
export function ServicesLosingTargets({ rows }: { readonly rows: readonly Row[] }) {
  return (
    <>
      These services will lose their targets and resolve their host through DNS instead:{' '}
      <RowLinks kind={services} rows={rows} />.
    </>
  )
}
