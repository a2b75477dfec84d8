import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { stat } from 'node:fs/promises'
import { basename, dirname, resolve } from 'node:path'
import { Args, Flags } from '@oclif/core'
import { NothingToTest } from '../../src/cli/errors.ts'
import { TroopCommand } from '../../src/cli/troop-command.ts'
import { registrationModuleUrl } from '../../src/plugins/api/module-hooks.ts'

export class PluginTest extends TroopCommand {
  static override summary = 'Run the plugin tests in a directory tree or a single file'
  static override description =
    'Uses the built-in Node test runner. Imports of troop and troop/testing resolve to this Troop ' +
    'installation, so there is nothing to install or build.'
  static override args = {
    path: Args.string({ description: 'plugin directory or test file', default: '.' }),
  }
  static override flags = {
    watch: Flags.boolean({ description: 'rerun the tests whenever a file changes' }),
  }

  override async run(): Promise<void> {
    const { args, flags } = await this.parse(PluginTest)
    const path = resolve(this.callerDir, args.path)
    const found = await stat(path).catch(() => undefined)
    if (!found) throw new NothingToTest(path)
    const [folder, files] = found.isDirectory() ? [path, []] : [dirname(path), [basename(path)]]
    const nodeArgs = [
      '--import',
      registrationModuleUrl(),
      '--test',
      ...(flags.watch ? ['--watch'] : []),
      ...files,
    ]
    const runner = spawn(process.execPath, [...process.execArgv, ...nodeArgs], {
      cwd: folder,
      stdio: 'inherit',
    })
    const [code] = await once(runner, 'exit')
    process.exitCode = code ?? 1
  }
}
