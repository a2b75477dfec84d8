// One line in a list of credentials, members or keys: a link with the time of creation.
import type { Row } from '../../../base/json.ts'
import { type Kind, pathOf } from '../kinds.ts'
import { href } from '../state/page-location.ts'
import { formatTimeOrDay } from '../words/numbers.ts'
import { Time } from './view-heading.tsx'

interface OwnedRowProps {
  readonly kind: Kind
  readonly row: Row
  readonly name: string
  readonly noun?: string
}

export function OwnedRow({ kind, row, name, noun = kind.noun }: OwnedRowProps) {
  return (
    <li>
      <a data-row href={href(pathOf(kind, row))}>
        <span class="soft">{noun}</span>
        <b>{name}</b>
        <span class="soft wide">
          <Time at={Number(row.created_at) * 1000} format={formatTimeOrDay} />
        </span>
      </a>
    </li>
  )
}
