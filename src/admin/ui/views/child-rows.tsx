// The members of a consumer group and the keys of a key set, below its form.
import { useState } from 'preact/hooks'
import type { Row } from '../../../base/json.ts'
import { consumerGroups, consumers, type Kind, keySets, keys, members, pathOf } from '../kinds.ts'
import { ForWriters } from '../parts/for-writers.tsx'
import { OwnedRow } from '../parts/owned-row.tsx'
import { Failure, Section } from '../parts/view-heading.tsx'
import { type RowList, read } from '../state/admin-client.ts'
import { revision } from '../state/cluster.ts'
import { useLoad } from '../state/loading.ts'
import { nameOf } from '../state/names.ts'
import { href } from '../state/page-location.ts'
import { counted, formatInteger } from '../words/numbers.ts'

/** A longer page would push the sections below it out of reach. */
const size = 20

export function GroupMembers({ group }: { readonly group: Row }) {
  const list = `${pathOf(consumerGroups, group)}/${members.path}`
  return (
    <ChildRows
      title="Members"
      kind={members}
      list={list}
      noun="member"
      nameOf={({ consumer }) => nameOf(consumers, consumer)}
      addition={{ text: 'Add a member', link: href(`${list}/new`) }}
    />
  )
}

export function KeysOfSet({ set }: { readonly set: Row }) {
  return (
    <ChildRows
      title="Keys"
      kind={keys}
      list={`${pathOf(keySets, set)}/${keys.path}`}
      noun="key"
      nameOf={keys.nameOf}
      addition={{ text: 'Add a key', link: href('/keys/new', { set: String(set.name ?? set.id) }) }}
    />
  )
}

interface ChildRowsProps extends Pick<Kind, 'noun' | 'nameOf'> {
  readonly title: string
  readonly kind: Kind
  /** The path of the child rows in the Admin API. */
  readonly list: string
  readonly addition: { readonly text: string; readonly link: string }
}

function ChildRows({ title, kind, list, noun, nameOf, addition }: ChildRowsProps) {
  const [offset, setOffset] = useState(0)
  const { data: page, error } = useLoad(
    () => read<RowList>(list, { sort: '-created_at', offset, size }),
    [offset, revision.value],
  )
  const total = page?.total ?? 0
  const range =
    total > size ? `${formatInteger(offset + 1)} to ${formatInteger(Math.min(total, offset + size))} of ` : ''
  return (
    <Section title={title} note={page && range + counted(total, noun)}>
      <Failure error={error} />
      <ul class="found">
        {page?.data.map((row) => (
          <OwnedRow key={row.id} kind={kind} row={row} noun={noun} name={nameOf(row)} />
        ))}
      </ul>
      <p class="acts">
        <ForWriters kind={kind}>
          <a class="button" href={addition.link}>
            {addition.text}
          </a>
        </ForWriters>
        {offset > 0 && (
          <button type="button" onClick={() => setOffset(offset - size)}>
            Newer
          </button>
        )}
        {offset + size < total && (
          <button type="button" onClick={() => setOffset(offset + size)}>
            Older
          </button>
        )}
      </p>
    </Section>
  )
}
