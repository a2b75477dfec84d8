// Base class for the subcommands of `troop keyring`.
import { Errors } from '@oclif/core'
import { TroopError } from '../../base/errors.ts'
import type { KeyringReport } from '../../reports/keyring.ts'
import { type AdminAccess, callAdmin } from '../admin-client.ts'
import { AdminCommand } from '../admin-command.ts'

/** Matches what could be a key. No flag or id has this many base64 characters in a row. */
const keyLike = /[A-Za-z0-9+/]{20,}=*/g

export abstract class KeyringCommand extends AdminCommand {
  protected async readKeyring(admin: AdminAccess): Promise<KeyringReport> {
    const { status, body } = await callAdmin(admin, '/keyring', { accepts: [404] })
    if (status !== 404) return body as KeyringReport
    throw new TroopError('admin-failed', `the Admin API at ${admin.url} has no keyring`, {
      hint: 'use the admin_listen address of a node running 0.5.0 or later',
    })
  }

  /** oclif's errors quote unexpected arguments, and one of them may be a key. */
  protected override async catch(error: Error): Promise<void> {
    if (error instanceof Errors.CLIError) error.message = error.message.replace(keyLike, '******')
    await super.catch(error)
  }
}
