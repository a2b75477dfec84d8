// The users of the Admin API, and the people who are signed in.

import type { User } from '../../../reports/user-reports.ts'
import { Shortened } from '../parts/shortened.tsx'
import { TableHead } from '../parts/table-head.tsx'
import { Failure, Pending, Section, ViewHeading } from '../parts/view-heading.tsx'
import { read } from '../state/admin-client.ts'
import { revision } from '../state/cluster.ts'
import { useLoad } from '../state/loading.ts'
import { href } from '../state/page-location.ts'
import { counted, duration } from '../words/numbers.ts'
import { bareName } from '../words/user-change.ts'

/** The largest page of the Admin API. */
const size = 1000

/**
 * Poll, since no event is sent as a token's remaining time runs down, and the list shows that time in
 * minutes.
 */
const reloadMs = 30_000

export function UsersView() {
  const { data, error } = useLoad(readUsers, [revision.value], () => reloadMs)
  if (!data) return <Pending error={error} what="The list of users" />
  const users = data.filter(({ subject }) => subject === null)
  const signIns = data.filter(({ subject }) => subject !== null)
  const disabled = users.filter(({ enabled }) => !enabled).length
  const headlineParts = [
    users.length === 0 ? 'No users yet' : counted(users.length, 'user'),
    disabled > 0 && `${disabled} disabled`,
    signIns.length > 0 && counted(signIns.length, 'sign-in'),
  ]
  const add = (
    <a class="button first" href={href('/users/new')}>
      Add a user
    </a>
  )
  return (
    <>
      <ViewHeading title="Users" headline={headlineParts.filter((part) => part).join(', ')}>
        Each user has a token and roles. Tokens defined in node settings also work, but are not listed here.
      </ViewHeading>
      <Failure error={error} />
      <Section title="Users" end={add}>
        {users.length > 0 && <UserTable users={users} lastHead="Comment" />}
      </Section>
      {signIns.length > 0 && (
        <Section title="Sign-ins" note="one per browser tab, with roles from the identity provider">
          <UserTable users={signIns} lastHead="Issuer" />
        </Section>
      )}
    </>
  )
}

/** Returns users and sign-ins, sorted by name. */
async function readUsers(): Promise<readonly User[]> {
  const users: User[] = []
  let offset: string | undefined
  do {
    const page = await read<{ data: readonly User[]; offset?: string }>('/rbac/users', { size, offset })
    users.push(...page.data)
    offset = page.offset
  } while (offset)
  return users.sort((one, other) => one.name.localeCompare(other.name))
}

function UserTable({ users, lastHead }: { readonly users: readonly User[]; readonly lastHead: string }) {
  return (
    <table class="list fixed users">
      <TableHead heads={{ Name: '', Roles: '', [lastHead]: 'wide c-scope', Expires: 'n c-time' }} />
      <tbody>
        {users.map(({ id, name, roles, enabled, ttl, comment, issuer }) => (
          <tr key={id}>
            <th scope="row">
              <a data-row href={href(`/users/${id}`)} aria-label={bareName(name)}>
                <Shortened text={bareName(name)} />
              </a>
            </th>
            <td>
              {!enabled && <b class="warn">! disabled </b>}
              <span class={enabled && roles.length > 0 ? undefined : 'soft'}>
                {roles.join(', ') || 'none'}
              </span>
            </td>
            <td class="wide soft">{issuer ?? comment}</td>
            <td class={ttl === null ? 'n soft' : 'n'}>
              {ttl === null ? 'never' : `in ${duration(ttl * 1000)}`}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  )
}
