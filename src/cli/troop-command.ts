// Base class of all commands: configuration, output and errors.

import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { extname, join } from 'node:path'
import { Command, Errors, Flags } from '@oclif/core'
import { codeOf, describeError, TroopError } from '../base/errors.ts'
import { listeningProcess, processName } from '../base/os/process.ts'
import { launch } from '../node/host/background-launch.ts'
import { CouldNotStart, FilesRefused, type TakenPort } from '../node/host/errors.ts'
import { NodeClient } from '../node/host/node-client.ts'
import { appliedNames, configurationPath, type LoadedConfig, loadConfig } from '../settings/config.ts'
import { ConfigurationInvalid, describeIssues } from '../settings/errors.ts'
import { type AdminAccess, adminAtUrl, localAdminOf } from './admin-client.ts'
import { printErrors, withSkipUnknownHint } from './config/error-list.ts'
import { shellWord } from './dev/shell.ts'
import { NotRunning } from './errors.ts'
import { startedLines, viewNode } from './node-report.ts'
import { warningForRoot } from './node-user.ts'
import { isTerminal, Printer } from './printer.ts'
import { Progress } from './progress.ts'
import { loadForRunningNode } from './running-settings.ts'
import { adviceOnFiles, adviceOnFlags } from './suggestions.ts'
import { tableLines } from './table.ts'

export const configFlag = Flags.string({
  char: 'c',
  helpValue: '<path>',
  description:
    'path to the settings file; defaults to /etc/troop/troop.yml, or built-in defaults if that does ' +
    'not exist',
})

export const jsonFlag = Flags.boolean({ description: 'print only JSON to stdout' })

export const showSecretsFlag = Flags.boolean({
  description: 'show header values, Lua code, variables and other values that may contain secrets',
})

export const showCustomStringsFlag = Flags.boolean({
  description: 'show the strings that custom plugins do not declare as secrets',
})

export const adminFlag = Flags.string({
  helpValue: '<url>',
  description: 'use this Admin API instead of the local node, authenticating with TROOP_ADMIN_TOKEN',
})

const isCheckout = extname(import.meta.filename) === '.ts'

export abstract class TroopCommand extends Command {
  /** Results, on standard output. */
  protected readonly output = new Printer(process.stdout)
  /** Whether standard output has one JSON value even if the command fails. */
  protected printsJsonErrors = false
  /** Messages; on standard error if standard output is for programs. */
  protected printer = this.output

  /** The user's directory. npm runs commands of a checkout in its root. */
  protected get callerDir(): string {
    return (isCheckout && process.env.INIT_CWD) || process.cwd()
  }

  /** How to call this program from the user's directory. */
  protected get programName(): string {
    if (!isCheckout) return 'troop'
    const { root } = this.config
    return `npm ${this.callerDir === root ? '' : `--prefix ${shellWord(root)} `}run -s troop --`
  }

  /** Keeps messages out of JSON and log output. */
  protected printToStderr(): void {
    this.printer = new Printer(process.stderr)
  }

  protected printLines(lines: readonly string[]): void {
    for (const line of lines) this.output.plain(line)
  }

  protected printJson(value: unknown): void {
    process.stdout.write(`${JSON.stringify(value, null, 2)}\n`)
  }

  protected async loadConfiguration(path: string | undefined, load = loadConfig): Promise<LoadedConfig> {
    const found = await configurationPath({ path })
    if (found) this.printer.step(`Using configuration: ${found}`)
    // Troop's own settings decide whether a kong.conf is read, so it is known only afterwards.
    const loaded = await load({ path: found })
    const { kongConfPath } = loaded
    if (kongConfPath || !found)
      this.printer.step(`Using configuration: ${kongConfPath ?? 'built-in defaults'}`)
    return loaded
  }

  /** For commands that only talk to a running node. */
  protected loadNodeSettings(path: string | undefined): Promise<LoadedConfig> {
    return this.loadConfiguration(path, loadForRunningNode)
  }

  /**
   * The node that runs with this configuration.
   * @throws {NotRunning}
   */
  protected async findNode({ config }: LoadedConfig): Promise<NodeClient> {
    const node = await NodeClient.find(config.working_dir)
    if (node) return node
    const flags = 'admin' in this.ctor.flags ? '--config or --admin' : '--config'
    throw new NotRunning(config.working_dir, flags)
  }

  /**
   * For commands that any node of the cluster can handle.
   * @throws {NotRunning}
   */
  protected async findAnyNode(loaded: LoadedConfig): Promise<NodeClient> {
    return (await this.lookForNode(loaded)) ?? this.findNode(loaded)
  }

  /** Falls back on a node of `troop dev`, unless a configuration selects a specific gateway. */
  protected async lookForNode({ config, path }: LoadedConfig): Promise<NodeClient | undefined> {
    const configured = await NodeClient.find(config.working_dir)
    if (configured || path !== undefined || config.kong_env) return configured
    const devDir = join(config.working_dir, 'dev')
    const names = await readdir(devDir).catch(() => [])
    for (const name of names.filter((name) => /^node-\d+$/.test(name)).sort()) {
      const node = await NodeClient.find(join(devDir, name))
      if (!node) continue
      new Printer(process.stderr).line('info', `Using ${name} of the local cluster`)
      return node
    }
    return undefined
  }

  /** The Admin API given with `--admin`, else that of this machine's node. */
  protected async findAdmin(flags: {
    readonly admin: string | undefined
    readonly config: string | undefined
  }): Promise<AdminAccess> {
    if (flags.admin) return adminAtUrl(flags.admin)
    const loaded = await loadForRunningNode({ path: flags.config })
    return localAdminOf(await this.findAnyNode(loaded), loaded.config)
  }

  protected async warnRoot({ config }: LoadedConfig): Promise<void> {
    const warning = await warningForRoot(config.working_dir)
    if (warning) this.printer.line('warn', warning)
  }

  /** Starts a node in the background, and prints each step. */
  protected async launchNode(loaded: LoadedConfig, timeoutMs: number): Promise<void> {
    const { config, path } = loaded
    const interrupt = new AbortController()
    for (const name of ['SIGINT', 'SIGTERM'] as const) process.on(name, () => interrupt.abort())
    const progress = isTerminal(process.stdout) ? new Progress(process.stdout, 'Starting') : undefined
    try {
      await launch({
        configPath: path,
        workingDir: config.working_dir,
        timeoutMs,
        signal: interrupt.signal,
        report: (line) => {
          progress?.step(line)
          this.printer.step(line)
        },
      })
    } finally {
      progress?.stop()
    }
    const file = path ?? loaded.kongConfPath
    if (progress) this.printLines(startedLines(await viewNode(await this.findNode(loaded)), file))
    else this.printer.line('ok', 'Started')
  }

  protected async reportFailedStart(error: unknown, { config, path }: LoadedConfig): Promise<void> {
    process.exitCode = 1
    const errors = error instanceof FilesRefused || error instanceof CouldNotStart ? error.errors : []
    const start = isTerminal(process.stdout) ? 'Not started: ' : ''
    if (errors.length > 0)
      printErrors(this.printer, errors.map(withSkipUnknownHint), appliedNames(config).join(' and '), start)
    else if (!isTerminal(process.stdout)) {
      this.printError(error)
      this.printer.line('error', 'Could not start Troop')
    } else if (error instanceof CouldNotStart && error.ports.some(({ code }) => code === 'EADDRINUSE')) {
      const [reason = '', ...lines] = await takenPortLines(error.ports, path)
      this.printer.line('error', `Not started: ${reason}`)
      this.printLines(lines)
    } else this.printError(error, 'Not started: ')
  }

  /** Stops a node, and prints each step. */
  protected async stopNode(node: NodeClient, how: 'quit' | 'stop', timeoutMs: number): Promise<void> {
    await node.shutDown(how, timeoutMs, (line) => this.printer.line('warn', line))
    this.printer.line('ok', 'Stopped')
  }

  /** @param path  of the configuration file that was read */
  protected warnOfUnreadFile(path: string | undefined): void {
    if (path === undefined && existsSync(join(this.callerDir, 'troop.yml')))
      this.printer.line('warn', 'troop.yml in the current directory is not loaded', [
        'load it with --config troop.yml',
      ])
  }

  /** Prints settings without effect and probable mistakes. */
  protected printNotices({ path, notices, warnings }: LoadedConfig): void {
    this.warnOfUnreadFile(path)
    for (const { cause, remedies } of describeIssues(warnings)) this.printer.line('warn', cause, remedies)
    for (const { property, place: location, reason } of notices) {
      this.printer.line('warn', `${property}: has no effect: ${reason} (${location})`)
    }
  }

  /** Prints an error and its remedy, and sets exit code 1. */
  protected override async catch(error: Error): Promise<void> {
    process.exitCode = 1
    if (this.printsJsonErrors) {
      const hint = (error instanceof TroopError && error.hint) || null
      this.printJson({ errors: [{ code: codeOf(error) ?? null, message: describeError(error), hint }] })
      return
    }
    if (error instanceof Errors.CLIError) {
      // Usage errors of oclif.
      const [cause] = error.message.split('\nSee more help with --help')
      const unknown = 'flags' in error && Array.isArray(error.flags) ? error.flags : []
      const surplus = 'args' in error && Array.isArray(error.args) ? error.args : []
      const advice =
        adviceOnFiles([...unknown, ...surplus], this.ctor) || adviceOnFlags(unknown, this.ctor.flags ?? {})
      process.stderr.write(
        `${cause}${advice}\nSee "${this.config.bin} ${this.id?.replaceAll(':', ' ')} --help".\n`,
      )
      return
    }
    this.printError(error)
  }

  protected printError(error: unknown, start = ''): void {
    if (error instanceof ConfigurationInvalid) {
      for (const { cause, remedies } of describeIssues(error.faults))
        this.printer.line(error.isOfFile ? 'warn' : 'error', cause, remedies)
    }
    const hint = error instanceof TroopError ? error.hint : undefined
    this.printer.line('error', start + describeError(error), hint === undefined ? [] : [hint])
  }
}

/**
 * Lists the processes that use the ports that a node needs.
 * @param path  of the configuration file
 */
async function takenPortLines(ports: readonly TakenPort[], path: string | undefined): Promise<string[]> {
  const rows = await Promise.all(
    ports.map(async ({ setting, address, code }) => {
      const pid =
        code === 'EADDRINUSE' ? await listeningProcess(Number(address.split(':').at(-1))) : undefined
      const program = pid === undefined ? undefined : await processName(pid)
      return { setting, address, program, user: program ? `${program}, process ${pid}` : code }
    }),
  )
  const programs = new Set(rows.flatMap(({ program }) => program ?? []))
  const columns = (['setting', 'address', 'user'] as const).map((name) => ({
    title: '',
    cell: (row: (typeof rows)[number]) => row[name],
  }))
  return [
    `${ports.length === 1 ? '1 address is' : `${ports.length} addresses are`} in use.`,
    '',
    ...tableLines(rows, columns, { heading: false }).map((line) => `  ${line}`),
    `  Stop ${[...programs].join(' and ') || 'whatever is listening there'}, or set different ` +
      `addresses${path ? ` in ${path}` : ''}`,
  ]
}
