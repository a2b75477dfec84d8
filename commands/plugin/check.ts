import { relative, resolve } from 'node:path'
import { Args, Flags } from '@oclif/core'
import { replacePrefix, withoutReplacePrefix } from '../../src/base/plugin-entry.ts'
import { Printer } from '../../src/cli/printer.ts'
import { configFlag, jsonFlag, TroopCommand } from '../../src/cli/troop-command.ts'
import { loadConfig, loadConfigWithErrors, luaVariablesOf } from '../../src/settings/config.ts'

export class PluginCheck extends TroopCommand {
  static override summary = 'Check a Lua plugin for features that Troop does not support'
  static override description =
    'Reads handler.lua and schema.lua from the directory and loads the plugin as a node would. No ' +
    'running node is required. Exits with code 1 if it finds any problems.'
  static override examples = [
    'troop plugin check kong/plugins/my-plugin',
    'troop plugin check --server my-server',
  ]
  static override args = {
    folder: Args.string({
      description: 'directory that contains handler.lua, as listed in custom_plugins',
      default: '.',
    }),
  }
  static override flags = {
    server: Flags.string({
      description: 'query this configured plugin server instead, and load its plugins',
    }),
    config: configFlag,
    json: jsonFlag,
  }
  protected override printer = new Printer(process.stdout, true)

  override async run(): Promise<void> {
    this.printsJsonErrors = this.argv.includes('--json')
    const { args, flags } = await this.parse(PluginCheck)
    if (flags.server !== undefined) return this.#checkServer(flags.server, flags.config, flags.json)
    const { checkLuaPlugin } = await import('../../src/plugins/lua/lua.ts')
    const { isFreeForRoutes } = await import('../../src/node/host/plugins.ts')
    const folder = resolve(this.callerDir, withoutReplacePrefix(args.folder))
    // A plugin can be checked on a machine without usable settings.
    const settings = await loadConfigWithErrors({ path: flags.config }).catch(() => undefined)
    const report = await checkLuaPlugin(folder, settings && [...luaVariablesOf(settings.config).keys()])
    const findings = report.findings.map((finding) => ({
      ...finding,
      file: relative(this.callerDir, finding.file),
    }))
    if (report.plugin && !isFreeForRoutes(report.plugin.name) && !args.folder.startsWith(replacePrefix)) {
      const remedy = `to run yours instead, use ${replacePrefix}${folder} in custom_plugins and for this command`
      const message = `Troop runs its own ${report.plugin.name}; ${remedy}`
      findings.push({ file: args.folder, line: null, message })
    }
    if (findings.length > 0) process.exitCode = 1
    if (flags.json) return this.printJson({ ...report, findings })
    for (const { file, line, message } of findings)
      this.printer.plain(`${file}${line === null ? '' : `:${line}`}: ${message}`)
    if (report.plugin && findings.length === 0) {
      const { name, priority, phases } = report.plugin
      const summary = `priority ${priority}, phases: ${phases.join(', ') || 'none'}`
      return this.printer.line('ok', `${name} loads (${summary}), and Troop has every name that it uses.`)
    }
    const count = findings.length === 1 ? '1 finding' : `${findings.length} findings`
    const outcome = report.plugin ? 'loads, but fails where it needs these' : 'does not load'
    this.printer.line('error', `${count}: the plugin ${outcome}.`, [
      'docs/reference/lua-reference.md lists what is supported',
    ])
  }

  async #checkServer(server: string, configPath: string | undefined, json: boolean): Promise<void> {
    const { checkServer } = await import('../../src/node/host/plugins.ts')
    const { config, path } = await loadConfig({ path: configPath })
    if (json) this.printToStderr()
    this.warnOfUnreadFile(path)
    const { plugins, loadErrors: errors } = await checkServer(server, config, path)
    if (errors.length > 0) process.exitCode = 1
    if (json) return this.printJson({ plugins, errors })
    for (const error of errors) this.printer.line('error', error)
    for (const { name, priority, phases } of plugins)
      this.printer.line('ok', `${name} loads (priority ${priority}, phases: ${phases.join(', ') || 'none'}).`)
  }
}
