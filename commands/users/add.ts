import { Errors, Flags } from '@oclif/core'
import { parseDuration } from '../../src/base/duration.ts'
import { TroopError } from '../../src/base/errors.ts'
import { isObject } from '../../src/base/json.ts'
import { failureOf, type Reply } from '../../src/cli/admin-client.ts'
import { adminFlags, deliveryOf } from '../../src/cli/admin-command.ts'
import { nameArg, UsersCommand } from '../../src/cli/users-command.ts'
import type { CreatedUser } from '../../src/reports/user-reports.ts'
import { roleNames } from '../../src/reports/users.ts'

export class UsersAdd extends UsersCommand {
  static override summary = 'Add an Admin API user and print its token'
  static override description =
    'Only the token is printed to stdout. Troop stores just a hash of it, so the token cannot be shown ' +
    'again.'
  static override examples = [
    'troop users add anna --role admin',
    'troop users add ci --role admin --ttl 90d --comment "deploys from Git" > ci.token',
  ]
  static override args = { name: nameArg }
  static override flags = {
    role: Flags.string({
      required: true,
      options: roleNames,
      description: "role that determines the user's permissions",
    }),
    ttl: Flags.custom<number>({
      helpValue: '<duration>',
      description: 'time until the user expires, e.g. 12h or 90d; by default, users never expire',
      parse: async (text) => parseTtl(text),
    })(),
    comment: Flags.string({ helpValue: '<text>', description: 'comment to show in the user list' }),
    ...adminFlags,
  }

  override async run(): Promise<void> {
    const { args, flags } = await this.parse(UsersAdd)
    const { name } = args
    const body = { name, roles: [flags.role], ttl: flags.ttl, comment: flags.comment }
    const admin = await this.findAdmin(flags)
    const reply = await this.callUsersApi(admin, '', { body, accepts: [409] })
    if (reply.status !== 201) throw isNameTaken(reply) ? userExists(name) : failureOf(admin.url, reply)
    const user = reply.body as CreatedUser
    const delivery = this.checkDelivery(deliveryOf(reply))
    if (flags.json) return this.printJson({ ...user, ...delivery, errors: [] })
    const nodeCounts = `${delivery.applied} of ${delivery.nodes} nodes`
    this.printer.plain(`Added ${name} as ${flags.role}, on ${nodeCounts}. The token is shown only now.`)
    this.output.plain(String(user.user_token))
    this.printLagging(delivery, 'The user is saved, and its token will work there once the change arrives.')
  }
}

/** Returns whole seconds. */
function parseTtl(text: string): number {
  const ms = parseDuration(text)
  if (!ms) throw new Errors.CLIError(`--ttl: expected a duration such as 12h or 90d, got "${text}"`)
  return Math.ceil(ms / 1000)
}

/** Checks the body, because a 409 is also returned when some nodes are too old to support users. */
function isNameTaken({ body }: Reply): boolean {
  return isObject(body) && body.name === 'unique constraint violation'
}

function userExists(name: string): TroopError {
  return new TroopError('user-exists', `the user ${name} already exists`, {
    hint: 'to replace a token, add a user with a different name, and then remove this one',
  })
}
