import { extname } from 'node:path'
import { Flags } from '@oclif/core'
import { adminAtUrl, callAdmin } from '../src/cli/admin-client.ts'
import { devScreen } from '../src/cli/dev-screen.ts'
import { readKeys } from '../src/cli/keyboard.ts'
import { writeSharedPair } from '../src/cli/shared-pair.ts'
import { TroopCommand } from '../src/cli/troop-command.ts'

/** Each node is a process with its own Postgres connections. */
const maxNodes = 20

export class Dev extends TroopCommand {
  static override summary = 'Run a local three-node cluster for development'
  static override description =
    'Uses the default ports, or free ones if those are taken. Data is stored in ~/.troop regardless of ' +
    'TROOP_WORKING_DIR; when run as root, the database is stored in /var/lib/troop. Press d to add a ' +
    'data plane, z for a demo with two zones, s for a shadow run demo, or Ctrl-C to stop everything.'
  static override flags = {
    nodes: Flags.integer({ description: 'number of nodes to start', default: 3, min: 1, max: maxNodes }),
  }

  override async run(): Promise<void> {
    const { flags } = await this.parse(Dev)
    const { runDev } = await import('../src/cli/dev/dev.ts')
    const { stdin, stdout } = process
    // Printing fails if the terminal has been closed, but the nodes still have to stop.
    stdout.removeAllListeners('error').on('error', () => undefined)
    const isCheckout = extname(import.meta.filename) === '.ts'
    await runDev({
      nodes: flags.nodes,
      screen: devScreen(stdout),
      keys: stdin.isTTY && stdout.isTTY ? (onKey) => readKeys(stdin, onKey) : undefined,
      env: process.env,
      writeSharedPair,
      callAdmin: (url, path, options) => callAdmin(adminAtUrl(url), path, options),
      troop: isCheckout ? 'npm run -s troop --' : 'troop',
      directory: isCheckout ? this.config.root : undefined,
    })
  }
}
