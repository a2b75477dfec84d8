import { existsSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, extname, join, resolve } from 'node:path'
import { Args, Flags } from '@oclif/core'
import { codeOf } from '../../src/base/errors.ts'
import { shellWord } from '../../src/cli/dev/shell.ts'
import { NameRefused, WouldOverwrite } from '../../src/cli/errors.ts'
import { type EditorTypes, type Language, skeletonOf } from '../../src/cli/plugin-skeleton.ts'
import { TroopCommand } from '../../src/cli/troop-command.ts'

export class PluginCreate extends TroopCommand {
  static override summary = 'Create a new plugin from a working template, with tests'
  static override args = {
    name: Args.string({ description: 'plugin name (lowercase letters, digits and hyphens)', required: true }),
  }
  static override flags = {
    directory: Flags.string({
      description: 'parent directory for the new plugin',
      helpValue: '<where>',
      default: '.',
    }),
    language: Flags.option({ options: ['ts', 'js'] as const, default: 'ts' as Language })({
      description: 'language of the plugin: TypeScript (which Node runs without a build step) or JavaScript',
    }),
  }

  override async run(): Promise<void> {
    const { args, flags } = await this.parse(PluginCreate)
    const { isFreeForRoutes, validatePluginName } = await import('../../src/node/host/plugins.ts')
    const nameError = validatePluginName(args.name)
    if (nameError !== undefined) throw new NameRefused(args.name, nameError)
    const folder = resolve(this.callerDir, flags.directory, args.name)
    const isForRoutes = isFreeForRoutes(args.name)
    const files = skeletonOf({ name: args.name, language: flags.language, isForRoutes, types: this.#types() })
    await createPluginDir(folder)
    for (const [path, text] of Object.entries(files)) await writeFile(join(folder, path), text)
    this.printer.line('ok', `Created ${folder}: ${Object.keys(files).join(', ')}`)
    this.printLines(this.#nextSteps(args.name, folder, flags.language))
    if (isForRoutes) return
    this.printer.line('warn', `routes run Troop's own ${args.name}, so yours only works for Kong 0.8 APIs`, [
      'choose another name to use it on routes',
    ])
  }

  #nextSteps(name: string, folder: string, language: Language): string[] {
    const troop = this.programName
    const file = shellWord(join(folder, `${name}.${language}`))
    const admin = 'http://127.0.0.1:8002'
    const service = `${admin}/services/${name}`
    const requests = [
      `-d name=${name} -d url=http://127.0.0.1:8009 ${admin}/services`,
      `-d name=${name} -d 'paths[]=/${name}' ${service}/routes`,
      `-d name=${name} -d config.greeting=moin ${admin}/routes/${name}/plugins`,
      `http://127.0.0.1:8000/${name}`,
    ]
    const steps: [what: string, command: string][] = [
      ['test it', `${troop} plugin test ${shellWord(folder)}`],
      [
        'run it on a local cluster, which reloads it whenever you change it',
        `TROOP_CUSTOM_PLUGINS=${file} ${troop} dev`,
      ],
      [
        'in another terminal, add a service and a route that uses it, and call the route',
        requests.map((request) => `curl -s ${request}`).join('\n  '),
      ],
      ['remove the route and the service', `curl -s -X DELETE ${admin}/routes/${name} ${service}`],
    ]
    return steps.flatMap(([what, command]) => ['', `  # ${what}`, `  ${command}`])
  }

  /**
   * Locates the types for the plugin's editor setup: source files in a checkout, declaration files in the
   * installed package.
   */
  #types(): EditorTypes {
    const { root } = this.config
    const isSource = extname(import.meta.filename) === '.ts'
    const typesPath = (path: string) =>
      isSource ? join(root, 'src', `${path}.ts`) : join(root, 'dist/src', `${path}.d.ts`)
    // `@types` is inside a checkout, or next to the installed package.
    const roots = [join(root, 'node_modules', '@types'), join(dirname(root), '@types')]
    return {
      troop: typesPath('index'),
      testing: typesPath('testing/testing'),
      roots: roots.find((folder) => existsSync(join(folder, 'node'))),
    }
  }
}

/** @throws {WouldOverwrite} */
async function createPluginDir(folder: string): Promise<void> {
  await mkdir(resolve(folder, '..'), { recursive: true })
  try {
    await mkdir(folder)
  } catch (error) {
    throw codeOf(error) === 'EEXIST' ? new WouldOverwrite(folder) : error
  }
}
