import { TroopError } from '../../src/base/errors.ts'
import { adminFlags, deliveryOf } from '../../src/cli/admin-command.ts'
import { nameArg, UsersCommand } from '../../src/cli/users-command.ts'

export class UsersRemove extends UsersCommand {
  static override summary = 'Remove a user, so that all nodes refuse its token'
  static override description =
    'The name oidc:<person> removes all sign-ins of that person. The exit code is 3 if a node has not confirmed it.'
  static override examples = ['troop users remove anna', 'troop users remove oidc:anna@example.com']
  static override args = { name: nameArg }
  static override flags = adminFlags

  override async run(): Promise<void> {
    const { args, flags } = await this.parse(UsersRemove)
    const { name } = args
    const admin = await this.findAdmin(flags)
    const reply = await this.askUsers(admin, `/${encodeURIComponent(name)}`, { method: 'DELETE' })
    if (reply.status === 404)
      throw new TroopError('user-unknown', `there is no user ${name}`, {
        hint: '"troop users list" has the names. A token of the settings is removed there, on each node',
      })
    const delivery = this.takeDelivery(deliveryOf(reply))
    if (flags.json) return this.printJson({ name, ...delivery, errors: [] })
    this.output.plain(`Removed ${name}. ${delivery.applied} of ${delivery.nodes} nodes refuse the token.`)
    this.printLagging(delivery, 'The user can store nothing there, but may read until the change arrives.')
  }
}
