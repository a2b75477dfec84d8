import { SealingKey } from '../../src/base/keyring.ts'
import { systemRandom } from '../../src/base/random.ts'
import { KeyringCommand } from '../../src/cli/keyring/keyring-command.ts'

export class KeyringGenerate extends KeyringCommand {
  static override summary = 'Print a new key for keyring_keys'
  static override description =
    'Standard output has the key alone, and standard error its id. The command needs no node, and stores nothing.'
  static override examples = ['troop keyring generate >> /etc/troop/keyring']

  override async run(): Promise<void> {
    await this.parse(KeyringGenerate)
    const key = Buffer.from(systemRandom.hex(32), 'hex').toString('base64')
    this.output.plain(key)
    this.printer.plain(`The id of this key is ${new SealingKey(key).id}. Keep a copy of the key.`)
  }
}
