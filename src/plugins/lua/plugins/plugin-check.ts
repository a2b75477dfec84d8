// Checks whether a Lua plugin will run on Troop, before a migration from Kong.
import { existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describeError, TroopError } from '../../../base/errors.ts'
import { findUnsupportedUses } from '../check/unsupported-uses.ts'
import { isPenlight } from '../modules/penlight.ts'
import { describePlugin } from './plugin-description.ts'
import { PluginSources, usesOf } from './plugin-sources.ts'
import { findReplacementProblems } from './replacement-problems.ts'

export interface PluginReport {
  /** Null if the plugin does not load. */
  readonly plugin: {
    readonly name: string
    readonly priority: number
    readonly phases: readonly string[]
  } | null
  readonly findings: readonly Finding[]
}

export interface Finding {
  /** The path of a file, or of the folder. */
  readonly file: string
  readonly line: number | null
  readonly message: string
}

/** The parts of a plugin that only Kong reads. */
const unreadFiles: Readonly<Record<string, string>> = {
  'daos.lua': 'Lua plugins cannot define entities',
  'api.lua': 'Lua plugins cannot add Admin API routes',
}

/** A Lua replacement for one of these plugins keeps the bundled entities and their Admin API routes. */
const withOwnEntities = ['acl', 'basic-auth', 'hmac-auth', 'jwt', 'key-auth', 'oauth2']

/**
 * lua-resty-session works with cookies. Its other stores would produce findings for every plugin that uses
 * the library.
 */
const sessionLibrary = /^resty[./]session(?:[./]|$)/

/**
 * @param variables  see `CheckContext`
 * @throws {TroopError} `plugin-not-installed` for a folder without a handler
 */
export async function checkPlugin(folder: string, variables: readonly string[] = []): Promise<PluginReport> {
  if (!existsSync(join(folder, 'handler.lua'))) {
    throw new TroopError('plugin-not-installed', `there is no handler.lua in ${folder}`, {
      hint: 'specify the directory that contains handler.lua and schema.lua, such as kong/plugins/my-plugin',
    })
  }
  const sources = await PluginSources.read(folder)
  const findings = checkFiles(sources, variables)
  try {
    const { name, priority, phases } = describePlugin(sources)
    const problems = findReplacementProblems(name, sources)
    findings.push(...checkUnreadFiles(folder, name))
    findings.push(...problems.map(({ file, message }) => ({ file: file.path, line: null, message })))
    return { plugin: { name, priority, phases }, findings }
  } catch (error) {
    return {
      plugin: null,
      findings: [
        ...findings,
        ...checkUnreadFiles(folder, basename(folder)),
        { file: folder, line: null, message: describeError(error) },
      ],
    }
  }
}

function checkFiles(sources: PluginSources, variables: readonly string[]): Finding[] {
  // A plugin calls few of Penlight's functions, so its calls are checked instead of the library.
  const parsed = sources
    .reachableFiles((module) => sessionLibrary.test(module) || isPenlight(module))
    .map((file) => ({ file: file.path, uses: usesOf(file) }))
  const pluginScope = {
    allUses: parsed.flatMap(({ uses }) => (Array.isArray(uses) ? uses : [])),
    variables,
    hasModule: (name: string) => sources.find(name) !== undefined,
  }
  return parsed.flatMap(({ file, uses }) =>
    Array.isArray(uses)
      ? findUnsupportedUses(uses, pluginScope).map((unsupported) => ({ file, ...unsupported }))
      : [{ file, line: uses.line, message: uses.reason }],
  )
}

function checkUnreadFiles(folder: string, plugin: string): Finding[] {
  return Object.entries(withOwnEntities.includes(plugin) ? {} : unreadFiles)
    .map(([name, reason]) => ({
      file: join(folder, name),
      line: null,
      message: `Troop does not read this file: ${reason}`,
    }))
    .filter(({ file }) => existsSync(file))
}
