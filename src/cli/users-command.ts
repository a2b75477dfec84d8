// The common part of `troop users`: requests to `/rbac/users`, and the delivery of their changes.
import { Args } from '@oclif/core'
import { TroopError } from '../base/errors.ts'
import { type AdminAccess, askAdmin, type Question, type Reply } from './admin-client.ts'
import { laggingExitCode, shortNodeName } from './config/applying-command.ts'
import { Printer } from './printer.ts'
import { adminFlag, configFlag, jsonFlag, TroopCommand } from './troop-command.ts'

export const nameArg = Args.string({ required: true, ignoreStdin: true, description: 'the name of the user' })

export const usersFlags = { admin: adminFlag, config: configFlag, json: jsonFlag }

interface Delivery {
  readonly applied: number
  readonly nodes: number
  readonly lagging: readonly string[]
}

export abstract class UsersCommand extends TroopCommand {
  protected override printer = new Printer(process.stderr, true)
  protected override printsJsonErrors = this.argv.includes('--json')

  /**
   * Returns a 404 only if the node has users.
   * @param path  below `/rbac/users`
   */
  protected async askUsers(admin: AdminAccess, path: string, question: Question = {}): Promise<Reply> {
    const accepts = [404, ...(question.accepts ?? [])]
    const reply = await askAdmin(admin, `/rbac/users${path}`, { ...question, accepts })
    if (reply.status === 404 && (await askAdmin(admin, '/userinfo', { accepts })).status === 404)
      throw new TroopError('users-off', `the Admin API at ${admin.url} has no users`, {
        hint: 'set enforce_rbac on all nodes, which needs version 0.5.0, and ask the address in admin_listen',
      })
    return reply
  }

  /** Reads the headers of a change, and sets the exit code if a node lacks it. */
  protected takeDelivery({ headers }: Reply): Delivery {
    const [applied = 0, nodes = 0] = headers.get('X-Troop-Applied')?.split('/').map(Number) ?? []
    const lagging = headers.get('X-Troop-Lagging')?.split(', ') ?? []
    if (applied < nodes) process.exitCode = laggingExitCode
    return { applied, nodes, lagging }
  }

  protected printLagging({ lagging }: Delivery, effect: string): void {
    if (lagging.length > 0)
      this.printer.line('error', `Not yet on ${lagging.map(shortNodeName).join(', ')}.`, [effect])
  }
}
