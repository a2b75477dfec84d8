// Reads a plugin's Lua source files. The plugin keeps them in memory, so a file change has no effect before a
// reload, and no request reads a file.
import { readdir, readFile, stat } from 'node:fs/promises'
import { basename, dirname, join, relative, sep } from 'node:path'
import { isReplaceable, isReserved, readsSecrets } from '../check/unsupported-uses.ts'
import { findUses, type Use } from '../check/uses.ts'
import { parseLua } from '../runtime/compiler.ts'
import { LuaSyntaxError } from '../runtime/errors.ts'

export interface LuaFile {
  readonly path: string
  /** The name in error messages, such as `my-plugin/handler.lua`. */
  readonly chunk: string
  readonly source: string
}

/**
 * Entries to skip: repositories keep tests beside the handler, and migrations, daos.lua and api.lua are only
 * for Kong's database and Admin API.
 */
const notModules = /^(?:\..*|spec|tests?|node_modules|migrations|daos\.lua|api\.lua)$/

const moduleEnding = /(?:[/\\]init)?\.lua$/

/** LuaRocks installs libraries here. */
const rocksTree = '/usr/local/share/lua/5.1'

export class PluginSources {
  readonly folder: string
  /** True if the code references `io` or the credentials in `kong.db`. */
  readsSecrets = false
  /**
   * The folder's files, by the name of the module within the plugin, such as `policies` for
   * `policies/init.lua`.
   */
  readonly #pluginFiles = new Map<string, LuaFile>()
  /** The modules from outside of the folder, by their full name. */
  readonly #libraries = new Map<string, LuaFile>()

  private constructor(folder: string) {
    this.folder = folder
  }

  static async read(folder: string): Promise<PluginSources> {
    const sources = new PluginSources(folder)
    for await (const path of luaPathsIn(folder))
      sources.#pluginFiles.set(moduleAt(relative(folder, path)), await readLua(path, dirname(folder)))
    await sources.#readLibraries()
    return sources
  }

  get files(): LuaFile[] {
    return [...this.#pluginFiles.values(), ...this.#libraries.values()]
  }

  /** Kong takes the name from the path `kong/plugins/<name>`. Elsewhere, the folder may have any name. */
  get nameInPath(): string | undefined {
    return dirname(this.folder).endsWith(`${sep}kong${sep}plugins`) ? basename(this.folder) : undefined
  }

  /**
   * @param module  `kong.plugins.<name>.x` is `x.lua` in the folder
   * @param name    the plugin's name. While it is unknown, any plugin name resolves to this folder
   */
  find(module: string, name = this.nameInPath): LuaFile | undefined {
    const dotted = module.replaceAll('/', '.')
    const [, owner, inner = ''] = /^kong\.plugins\.([^.]+)\.(.+?)(?:\.init)?$/.exec(dotted) ?? []
    const pluginFile =
      owner !== undefined && owner === (name ?? owner) ? this.#pluginFiles.get(inner) : undefined
    return pluginFile ?? this.#libraries.get(dotted)
  }

  async #readLibraries(): Promise<void> {
    const roots = this.nameInPath === undefined ? [rocksTree] : [join(this.folder, '../../..'), rocksTree]
    const unread = this.files
    for (const file of unread) {
      const uses = usesOf(file)
      // A syntax error is reported when the file is required or checked.
      if (!Array.isArray(uses)) continue
      this.readsSecrets ||= uses.some(readsSecrets)
      for (const module of await requiredBy(file, uses)) {
        const library = isReserved(module) || this.find(module) ? undefined : await readLibrary(module, roots)
        if (!library || (isReplaceable(module) && callsC(library))) continue
        this.#libraries.set(module.replaceAll('/', '.'), library)
        unread.push(library)
      }
    }
  }
}

export function usesOf({ source, chunk }: LuaFile): Use[] | LuaSyntaxError {
  try {
    return findUses(parseLua(source, chunk))
  } catch (error) {
    if (error instanceof LuaSyntaxError) return error
    throw error
  }
}

/**
 * A file that computes names for `require` may need each module in the folder of its name, as
 * `resty/session.lua` needs those in `resty/session`.
 */
async function requiredBy(file: LuaFile, uses: readonly Use[]): Promise<Set<string>> {
  const modules = new Set(uses.flatMap(({ module }) => module ?? []))
  const computesNames = uses.some(({ module, names }) => module === undefined && names[0] === 'require')
  const folder = file.path.replace(moduleEnding, '')
  if (computesNames && (await isFolder(folder)))
    for await (const path of luaPathsIn(folder))
      modules.add(`${moduleAt(file.chunk)}.${moduleAt(relative(folder, path))}`)
  return modules
}

/**
 * True if the file requires `ffi`. A LuaRocks tree from Kong's image contains the originals of modules that
 * Troop also provides, and the originals that use `ffi` cannot run.
 */
function callsC(file: LuaFile): boolean {
  const uses = usesOf(file)
  const ffiUses = Array.isArray(uses) ? uses.filter(({ module }) => module === 'ffi') : []
  return ffiUses.length > 0 && ffiUses.every(({ kind }) => kind !== 'try')
}

async function* luaPathsIn(folder: string): AsyncGenerator<string> {
  for (const name of (await readdir(folder)).sort()) {
    if (notModules.test(name)) continue
    const path = join(folder, name)
    if (name.endsWith('.lua')) yield path
    else if (await isFolder(path)) yield* luaPathsIn(path)
  }
}

function moduleAt(relativePath: string): string {
  return relativePath.replace(moduleEnding, '').replaceAll(sep, '.')
}

/** The modules of an installed Kong need nginx, so only the modules of plugins are taken from its tree. */
async function readLibrary(module: string, roots: readonly string[]): Promise<LuaFile | undefined> {
  if (/^kong[./](?!plugins[./])/.test(module)) return undefined
  const stem = module.replaceAll('.', '/')
  for (const root of roots) {
    for (const name of [`${stem}.lua`, `${stem}/init.lua`]) {
      const file = await readLua(join(root, name), root).catch(() => undefined)
      if (file) return file
    }
  }
  return undefined
}

async function readLua(path: string, root: string): Promise<LuaFile> {
  return { path, chunk: relative(root, path), source: await readFile(path, 'utf8') }
}

/** Follows symbolic links, because Kubernetes volumes consist of them. */
async function isFolder(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isDirectory() === true
}
