// Shown instead of a view that the caller's role does not allow.
import { ViewHeading } from '../parts/view-heading.tsx'
import { caller } from '../state/caller.ts'
import { href } from '../state/page-location.ts'
import { canRead, right } from '../state/rights.ts'

/** @param needs  the lowest role that can use the view */
export function AccessDeniedView({ needs }: { readonly needs: 'admin' | 'super-admin' }) {
  if (!canRead.value)
    return (
      <ViewHeading headline="You have no role">
        Ask a super-admin to assign you one. This page will then update automatically.
      </ViewHeading>
    )
  const isReader = right.value === 'read' && needs === 'admin'
  return (
    <ViewHeading headline={isReader ? 'This token is read-only' : `This page requires the ${needs} role`}>
      {caller.value
        ? 'A super-admin can change your roles.'
        : 'To make changes, sign in with a different token.'}{' '}
      <a href={href('/')}>View the cluster</a>
    </ViewHeading>
  )
}
