// Base class for the subcommands of `troop users`: requests to `/rbac/users`.
import { Args } from '@oclif/core'
import { TroopError } from '../base/errors.ts'
import { type AdminAccess, type AdminCall, callAdmin, type Reply } from './admin-client.ts'
import { AdminCommand } from './admin-command.ts'

export const nameArg = Args.string({ required: true, ignoreStdin: true, description: 'user name' })

export abstract class UsersCommand extends AdminCommand {
  /**
   * Returns a 404 only if the node has users.
   * @param path  below `/rbac/users`
   */
  protected async callUsersApi(admin: AdminAccess, path: string, call: AdminCall = {}): Promise<Reply> {
    const accepts = [404, ...(call.accepts ?? [])]
    const reply = await callAdmin(admin, `/rbac/users${path}`, { ...call, accepts })
    if (reply.status === 404 && (await callAdmin(admin, '/userinfo', { accepts })).status === 404)
      throw new TroopError('users-off', `the Admin API at ${admin.url} does not have users enabled`, {
        hint: 'set enforce_rbac on all nodes, and use the admin_listen address',
      })
    return reply
  }
}
