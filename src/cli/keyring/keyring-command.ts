// Base class for the subcommands of `troop keyring`.
import { Errors } from '@oclif/core'
import type { KeyringReport } from '../../reports/keyring.ts'
import { type AdminAccess, callAdmin } from '../admin-client.ts'
import { AdminCommand } from '../admin-command.ts'

/** Matches what could be a key. No flag or id has this many base64 characters in a row. */
const keyLike = /[A-Za-z0-9+/]{20,}=*/g

export abstract class KeyringCommand extends AdminCommand {
  protected async readKeyring(admin: AdminAccess): Promise<KeyringReport> {
    return (await callAdmin(admin, '/keyring')).body as KeyringReport
  }

  /** oclif's errors quote unexpected arguments, and one of them may be a key. */
  protected override async catch(error: Error): Promise<void> {
    if (error instanceof Errors.CLIError) error.message = error.message.replace(keyLike, '******')
    await super.catch(error)
  }
}
