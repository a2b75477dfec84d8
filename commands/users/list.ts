import { type AdminAccess, withQuery } from '../../src/cli/admin-client.ts'
import { adminFlags } from '../../src/cli/admin-command.ts'
import { spanCell } from '../../src/cli/cells.ts'
import { type Column, tableLines, unknownCell } from '../../src/cli/table.ts'
import { UsersCommand } from '../../src/cli/users-command.ts'
import type { User } from '../../src/reports/user-reports.ts'

/** The largest page size that the Admin API accepts. */
const maxPageSize = 1000

const columns: readonly Column<User>[] = [
  { title: 'name', cell: ({ name }) => name },
  { title: 'roles', cell: ({ roles }) => roles.join() || unknownCell },
  { title: 'state', cell: ({ enabled }) => (enabled ? 'enabled' : 'disabled') },
  { title: 'expires', cell: ({ ttl }) => (ttl === null ? 'never' : `in ${spanCell(ttl * 1000)}`) },
  // A line break or an escape sequence in a comment could fake or hide a row.
  { title: 'comment', cell: ({ comment }) => comment?.replace(/\p{Cc}+/gu, ' ') || unknownCell },
]

export class UsersList extends UsersCommand {
  static override summary = 'List Admin API users'
  static override description = "Tokens defined in a node's settings are not users, so they are not listed."
  static override flags = adminFlags

  override async run(): Promise<void> {
    const { flags } = await this.parse(UsersList)
    const users = await this.#readAll(await this.findAdmin(flags))
    if (flags.json) this.printJson({ data: users, errors: [] })
    else if (users.length === 0) this.output.plain('There is no user.')
    else this.printLines(tableLines(users, columns))
  }

  async #readAll(admin: AdminAccess): Promise<User[]> {
    const users: User[] = []
    let offset: string | undefined
    do {
      const { body } = await this.callUsersApi(admin, withQuery('', { size: maxPageSize, offset }))
      const page = body as { readonly data: readonly User[]; readonly offset?: string }
      users.push(...page.data)
      offset = page.offset
    } while (offset)
    return users.sort((a, b) => a.name.localeCompare(b.name))
  }
}
