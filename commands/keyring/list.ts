import { adminFlags } from '../../src/cli/admin-command.ts'
import { KeyringCommand } from '../../src/cli/keyring/keyring-command.ts'
import { keyLines } from '../../src/cli/keyring/keyring-messages.ts'

export class KeyringList extends KeyringCommand {
  static override summary = 'List key IDs and any nodes that are missing a key'
  static override description =
    'Each key is either active, still needed for older events in the change log, or unused. Database ' +
    'dumps may still need an unused key.'
  static override flags = adminFlags

  override async run(): Promise<void> {
    const { flags } = await this.parse(KeyringList)
    const report = await this.readKeyring(await this.findAdmin(flags))
    if (flags.json) this.printJson({ ...report, errors: [] })
    else this.printLines(keyLines(report))
  }
}
