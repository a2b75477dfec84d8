import { adminFlags } from '../../src/cli/admin-command.ts'
import { KeyringCommand } from '../../src/cli/keyring/keyring-command.ts'
import { keyLines } from '../../src/cli/keyring/keyring-words.ts'

export class KeyringList extends KeyringCommand {
  static override summary = 'List the ids of the keys, and the nodes that lack one'
  static override description =
    'A key is active, needed by older events of the log, or unused. Dumps may still need an unused key.'
  static override flags = adminFlags

  override async run(): Promise<void> {
    const { flags } = await this.parse(KeyringList)
    const report = await this.readKeyring(await this.findAdmin(flags))
    if (flags.json) this.printJson({ ...report, errors: [] })
    else this.printLines(keyLines(report))
  }
}
