import { systemRandom } from '../../src/base/random.ts'
import { TroopCommand } from '../../src/cli/troop-command.ts'

/** The larger of the two key sizes that `cluster.encrypt` accepts. */
const keyBytes = 32

export class ClusterKeygen extends TroopCommand {
  static override summary = 'Generate a key for cluster.encrypt'

  override async run(): Promise<void> {
    await this.parse(ClusterKeygen)
    process.stdout.write(`${Buffer.from(systemRandom.hex(keyBytes), 'hex').toString('base64')}\n`)
  }
}
