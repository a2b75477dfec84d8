import { relative, resolve } from 'node:path'
import { Args } from '@oclif/core'
import { Printer } from '../../src/cli/printer.ts'
import { jsonFlag, TroopCommand } from '../../src/cli/troop-command.ts'

export class PluginCheck extends TroopCommand {
  static override summary = 'List what a plugin in Lua uses and Troop lacks; needs no node'
  static override description =
    'Reads the folder with handler.lua and schema.lua, and loads the plugin as a node would. The exit code is 1 if there are findings.'
  static override examples = ['troop plugin check kong/plugins/my-plugin']
  static override args = {
    folder: Args.string({ description: 'the folder that has handler.lua', default: '.' }),
  }
  static override flags = { json: jsonFlag }
  protected override printer = new Printer(process.stdout, true)

  override async run(): Promise<void> {
    this.printsJsonErrors = this.argv.includes('--json')
    const { args, flags } = await this.parse(PluginCheck)
    const { checkLuaPlugin } = await import('../../src/plugins/lua/lua.ts')
    const report = await checkLuaPlugin(resolve(this.callerDir, args.folder))
    const findings = report.findings.map((one) => ({ ...one, file: relative(this.callerDir, one.file) }))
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
      'docs/reference/lua-reference.md lists what exists',
    ])
  }
}
