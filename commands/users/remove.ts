import { TroopError } from '../../src/base/errors.ts'
import { adminFlags, deliveryOf } from '../../src/cli/admin-command.ts'
import { nameArg, UsersCommand } from '../../src/cli/users-command.ts'

export class UsersRemove extends UsersCommand {
  static override summary = 'Remove a user and revoke its token on all nodes'
  static override description =
    "Use the name oidc:<person> to remove all of that person's sign-ins. Exits with code 3 if a node " +
    'has not confirmed the removal.'
  static override examples = ['troop users remove anna', 'troop users remove oidc:anna@example.com']
  static override args = { name: nameArg }
  static override flags = adminFlags

  override async run(): Promise<void> {
    const { args, flags } = await this.parse(UsersRemove)
    const { name } = args
    const admin = await this.findAdmin(flags)
    const reply = await this.callUsersApi(admin, `/${encodeURIComponent(name)}`, { method: 'DELETE' })
    if (reply.status === 404)
      throw new TroopError('user-unknown', `there is no user ${name}`, {
        hint:
          '"troop users list" shows the names. To remove a token defined in the settings, edit the ' +
          'settings of each node',
      })
    const delivery = this.checkDelivery(deliveryOf(reply))
    if (flags.json) return this.printJson({ name, ...delivery, errors: [] })
    this.output.plain(`Removed ${name}. ${delivery.applied} of ${delivery.nodes} nodes refuse the token.`)
    this.printLagging(
      delivery,
      'The user cannot write through those nodes, but may still read until the change arrives.',
    )
  }
}
