// The view for one user or sign-in and, after a save, which nodes have applied the change.
import { useEffect, useState } from 'preact/hooks'
import type { CreatedUser, User } from '../../../reports/user-reports.ts'
import { UserForm } from '../forms/user-form.tsx'
import { Code, ConfirmButton } from '../parts/buttons.tsx'
import { Delivered, type Delivery, deliveryOf } from '../parts/delivery.tsx'
import { Failure, Pending, Section, ViewHeading } from '../parts/view-heading.tsx'
import { type Reply, read, request } from '../state/admin-client.ts'
import { caller } from '../state/caller.ts'
import { revision } from '../state/cluster.ts'
import { useLoad } from '../state/loading.ts'
import { href } from '../state/page-location.ts'
import { duration, listed } from '../words/numbers.ts'
import { bareName } from '../words/user-change.ts'

interface Written {
  readonly delivery: Delivery
  readonly user: CreatedUser
  /** The phrase that follows the name, such as "was saved". */
  readonly outcome: string
}

/** @param item  its id or name, or `new` */
export function UserView({ item }: { readonly item: string }) {
  const [written, setWritten] = useState<Written>()
  const isWanted = item !== 'new' && !written
  const { data: user, error } = useLoad(
    async () => (isWanted ? read<User>(`/rbac/users/${item}`) : undefined),
    [revision.value],
  )
  if (written) return <WrittenView {...written} />
  const onSaved = async ({ body, headers }: Reply<CreatedUser>) =>
    setWritten({ delivery: await deliveryOf(headers), user: body, outcome: 'was saved' })
  if (item === 'new')
    return (
      <>
        <ViewHeading headline="New user">
          Troop generates a token for the user and shows it only once.
        </ViewHeading>
        <UserForm user={undefined} onSaved={onSaved} />
      </>
    )
  if (!user || error?.status === 404) return <Pending error={error} what="The user" />
  const remove = (key: string, outcome: string) => async () => {
    const { headers } = await request('DELETE', `/rbac/users/${encodeURIComponent(key)}`)
    setWritten({ delivery: await deliveryOf(headers), user, outcome })
  }
  const name = bareName(user.name)
  return (
    <>
      <UserHeading user={user} />
      <Failure error={error} />
      {user.subject === null ? (
        <>
          <UserForm user={user} onSaved={onSaved} />
          <section aria-label="Remove">
            <ConfirmButton label={`Remove ${name}`} verb="Remove" act={remove(user.id, 'was removed')}>
              <b class="fail">Permanently remove {name}?</b> All nodes will reject the token. This cannot be
              undone.
            </ConfirmButton>
          </section>
        </>
      ) : (
        <section aria-label="Sign out">
          <ConfirmButton label={`Sign out ${name}`} verb="Sign out" act={remove(user.name, 'was signed out')}>
            <b class="fail">End all sessions for {name}?</b> Only the identity provider can prevent them from
            signing in again.
          </ConfirmButton>
        </section>
      )}
    </>
  )
}

function UserHeading({ user: { name, enabled, roles, ttl, issuer } }: { readonly user: User }) {
  const held =
    roles.length === 0
      ? 'has no role'
      : `has the ${listed(roles, roles.length)} ${roles[1] ? 'roles' : 'role'}`
  const isCaller = caller.value?.kind !== 'token' && caller.value?.name === name
  return (
    <ViewHeading title={bareName(name)} headline={`${bareName(name)} ${enabled ? held : 'is disabled'}`}>
      {issuer !== null && `This is a single sign-on session, with roles from ${issuer}. `}
      {ttl === null ? 'The token never expires.' : `The token expires in ${duration(ttl * 1000)}.`}
      {isCaller && <b class="warn"> ! This is you, so a change here can lock you out.</b>}
    </ViewHeading>
  )
}

function WrittenView({ delivery, user, outcome }: Written) {
  useEffect(() => {
    scrollTo(0, 0)
    document.querySelector('main')?.focus({ preventScroll: true })
  }, [])
  return (
    <>
      <Delivered delivery={delivery}>
        <b>{bareName(user.name)}</b> {outcome}
      </Delivered>
      {user.user_token && (
        <Section title="Token" note="Copy it now. Troop stores only its hash and cannot show it again.">
          <Code text={user.user_token} />
        </Section>
      )}
      <p class="acts">
        <a class="button" href={href('/users')}>
          All users
        </a>
      </p>
    </>
  )
}
