// Stands in the place of a view that the caller's role does not allow.
import { Reading } from '../parts/reading.tsx'
import { caller } from '../state/caller.ts'
import { href } from '../state/page-location.ts'
import { canRead, right } from '../state/rights.ts'

/** @param needs  the least role that can use the view */
export function RefusedView({ needs }: { readonly needs: 'admin' | 'super-admin' }) {
  if (!canRead.value)
    return (
      <Reading sentence="You have no role">
        A super-admin can give you one. This page then goes on by itself.
      </Reading>
    )
  const isReader = right.value === 'read' && needs === 'admin'
  return (
    <Reading sentence={isReader ? 'This token can only read' : `This needs the role ${needs}`}>
      {caller.value
        ? 'A super-admin can change your roles.'
        : 'To change something, sign in with another one.'}{' '}
      <a href={href('/')}>See the cluster</a>
    </Reading>
  )
}
