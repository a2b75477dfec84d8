import { readdir } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { Flags } from '@oclif/core'
import type { WriteText } from '../../src/admin/declarative/export/export.ts'
import { type AdminAccess, withQuery } from '../../src/cli/admin-client.ts'
import { printErrorLines } from '../../src/cli/config/error-list.ts'
import { downloadExport } from '../../src/cli/config/export-download.ts'
import { momentFlag } from '../../src/cli/config/moment.ts'
import { outputFlag, writeExport } from '../../src/cli/config/output-file.ts'
import { Printer } from '../../src/cli/printer.ts'
import { adminFlag, configFlag, TroopCommand } from '../../src/cli/troop-command.ts'
import { workingDirAt } from '../../src/node/host/working-dir.ts'
import { loadConfig } from '../../src/settings/config.ts'

/**
 * Flags that conflict with `--copy`. The local copy (a node's on-disk replica of the configuration) is always
 * exported in full, and from this machine.
 */
const flagsExcludedByCopy = ['tags', 'at', 'format', 'admin']

export class ConfigExport extends TroopCommand {
  static override summary = 'Export the configuration to a file'
  static override description =
    'The file includes all secrets and can be applied with "troop config apply". The output is ' +
    'deterministic, so you can keep it in Git. With a read-only token, secrets are masked and the file ' +
    'cannot be applied. With --copy, the command works without Postgres or a running node, and exports ' +
    'every entity with its ID for use with "troop config import".'
  // Written by hand because oclif prints empty alternatives if two flags exclude the same set of flags.
  static override usage = [
    'config export [-o <file>] [--tags <a,b>] [--at <moment>] [--format kong|deck] [--admin <url>] [-c <path>]',
    'config export --copy | --copy-dir <directory> [-o <file>] [-c <path>]',
  ]
  static override examples = [
    'troop config export -o kong.yml',
    'troop config export --tags team-a',
    'troop config export --at 2h',
    'troop config export --copy -o gateway.yml',
  ]
  static override flags = {
    output: outputFlag,
    tags: Flags.string({ helpValue: '<a,b>', description: 'only export entities with all of these tags' }),
    at: momentFlag('export the configuration as it was at this change or time'),
    format: Flags.string({
      options: ['kong', 'deck'],
      default: 'kong',
      description: 'output format; Troop can read both',
    }),
    copy: Flags.boolean({
      description: 'export from the local copy of the node on this machine',
      exclusive: flagsExcludedByCopy,
    }),
    'copy-dir': Flags.string({
      helpValue: '<folder>',
      description: 'export from the local copy in this directory (the one that contains rows.db)',
      exclusive: flagsExcludedByCopy,
    }),
    admin: adminFlag,
    config: configFlag,
  }
  protected override printer = new Printer(process.stderr, true)

  override async run(): Promise<void> {
    const { flags } = await this.parse(ConfigExport)
    const { format, tags, at, 'copy-dir': copyDir } = flags
    const read = async (write: WriteText) =>
      flags.copy || copyDir !== undefined
        ? this.#exportLocalCopy(flags.config, copyDir, write)
        : this.#exportFromAdminApi(await this.findAdmin(flags), { format, tags, at }, write)
    await writeExport(read, flags.output, this.callerDir, this.printer)
  }

  async #exportFromAdminApi(
    admin: AdminAccess,
    query: Readonly<Record<string, unknown>>,
    write: WriteText,
  ): Promise<void> {
    let isMasked = false
    const { warnings, headers } = await downloadExport(admin, withQuery('/config', query), async (text) => {
      isMasked ||= /^_secrets_masked:/m.test(text)
      await write(text)
    })
    printErrorLines(this.printer, warnings)
    const position = headers.get('X-Troop-Copy-Position')
    if (position !== null)
      this.printer.line(
        'warn',
        `Postgres is unreachable: the file was exported from the node's local copy, at change ${position}.`,
        ['To replace a lost database, export with --copy, which includes all entities and their IDs.'],
      )
    if (isMasked)
      this.printer.line(
        'warn',
        'The token is read-only, so secrets are masked and the file cannot be applied.',
      )
  }

  async #exportLocalCopy(
    configPath: string | undefined,
    copyDirFlag: string | undefined,
    write: WriteText,
  ): Promise<void> {
    const loaded = await loadConfig({ path: configPath })
    const { path, copyDir } = workingDirAt(loaded.config.working_dir)
    const folder = copyDirFlag === undefined ? copyDir : resolve(this.callerDir, copyDirFlag)
    if (copyDirFlag === undefined) await this.#listArchivedCopies(join(path, 'copy-set-aside'))
    const { exportCopy } = await import('../../src/node/host/copy-export.ts')
    const { summary, otherRows, warnings } = await exportCopy(folder, loaded, write)
    this.printer.line('ok', `The copy in ${folder}: ${summary}`)
    if (otherRows)
      this.printer.line('info', `Only "troop config import" restores the entities under _rows: ${otherRows}`)
    for (const warning of warnings) this.printer.line('warn', warning)
  }

  /**
   * Lists the earlier copies that the node has archived, because its current copy may reflect an empty
   * database.
   */
  async #listArchivedCopies(parent: string): Promise<void> {
    const names = await readdir(parent).catch(() => [])
    const flags = names.sort().map((name) => `--copy-dir ${join(parent, name)}`)
    if (flags.length > 0)
      this.printer.line('warn', 'The node has archived earlier local copies. To export one, use:', flags)
  }
}
