// Finds upstreams with a tag for their own zone that has no effect.
import { nearest } from '../../base/text.ts'
import type { UpstreamRow } from '../entity-rows.ts'
import { prefersSameZone, sameZoneTag } from '../zone-tags.ts'
import type { CheckedRows, EntityWarning } from './checked-rows.ts'

export function checkHashedZones({ source }: CheckedRows): EntityWarning[] {
  return (source.rowsOf('upstreams') as readonly UpstreamRow[])
    .filter(({ algorithm, hash_on }) => algorithm === 'consistent-hashing' && hash_on !== 'none')
    .filter((row) => source.isWritten(row) && prefersSameZone(row))
    .map((row) => ({
      row,
      path: ['tags'],
      message: `${sameZoneTag} has no effect, since hashing sends a value to the same server from all zones`,
      hint: 'remove the tag, or choose another algorithm',
    }))
}

export function checkZoneTags({ source }: CheckedRows): EntityWarning[] {
  return (source.rowsOf('upstreams') as readonly UpstreamRow[])
    .filter((row) => source.isWritten(row) && !prefersSameZone(row))
    .flatMap((row) =>
      (row.tags ?? [])
        .filter((tag) => tag && nearest(tag, [sameZoneTag]))
        .map((tag) => ({
          row,
          path: ['tags'],
          message: `the tag ${tag} has no effect`,
          hint: `did you mean ${sameZoneTag}?`,
        })),
    )
}
