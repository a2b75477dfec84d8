import { configFlag, TroopCommand } from '../src/cli/troop-command.ts'

export class Reload extends TroopCommand {
  static override summary = 'Reload the settings without closing connections'
  static override description =
    'Also reloads the code of custom plugins that are loaded from files. If the settings are invalid ' +
    'or a plugin fails to load, the reload is rejected and the node keeps running unchanged. See ' +
    'docs/reference/configuration.md for the settings that can be reloaded.'
  static override flags = { config: configFlag }

  override async run(): Promise<void> {
    const { flags } = await this.parse(Reload)
    const loaded = await this.loadConfiguration(flags.config)
    this.printNotices(loaded)
    const node = await this.findNode(loaded)
    const {
      applied,
      restart,
      plugins = [],
      path = loaded.path,
    } = await node.withConnection((client) => client.reload())
    if (path && path !== loaded.path)
      this.printer.line('warn', `the node reloaded ${path}, the file it was started with`)
    else if (!path && loaded.path)
      this.printer.line(
        'warn',
        `the node was started without ${loaded.path}: run "troop restart" to use that file`,
      )
    for (const name of applied) this.printer.line('info', `${name} changed`)
    for (const name of plugins) this.printer.line('info', `the code of ${name} changed`)
    for (const name of restart) this.printer.line('warn', `${name} changed: it takes effect on a restart`)
    this.printer.line('ok', 'Reloaded')
  }
}
