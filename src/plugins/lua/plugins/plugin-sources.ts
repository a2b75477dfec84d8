// Reads a plugin's Lua source files. The plugin keeps them in memory, so a file change has no effect before a
// reload, and no request reads a file.
import { readdir, readFile, stat } from 'node:fs/promises'
import { basename, dirname, join, relative, sep } from 'node:path'
import { isReplaceable, isReserved, readsSecrets } from '../check/unsupported-uses.ts'
import { findUses, type Use } from '../check/uses.ts'
import { isPenlight, penlightPreamble, penlightTree } from '../modules/penlight.ts'
import { parseLua } from '../runtime/compiler.ts'
import { LuaSyntaxError } from '../runtime/errors.ts'

export interface LuaFile {
  readonly path: string
  /** The name in error messages, such as `my-plugin/handler.lua`. */
  readonly chunk: string
  readonly source: string
  readonly isPenlight?: true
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
  /** True if code other than Penlight's references files or the credentials in `kong.db`. */
  readsSecrets = false
  /**
   * The folder's files, by the name of the module within the plugin, such as `policies` for
   * `policies/init.lua`.
   */
  readonly #pluginFiles = new Map<string, LuaFile>()
  /** The modules from outside of the folder, by their full name. */
  readonly #libraries = new Map<string, LuaFile>()
  readonly #requiredModules = new Map<LuaFile, ReadonlySet<string>>()
  /** The files that can require any file in the folder, since they compute names or cannot be parsed. */
  readonly #opaqueFiles = new Set<LuaFile>()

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

  /** Returns the files that the handler and the schema can load, other than through a skipped module. */
  reachableFiles(isSkipped: (module: string) => boolean): LuaFile[] {
    const reached = new Set(['handler', 'schema'].flatMap((module) => this.#pluginFiles.get(module) ?? []))
    for (const file of reached) {
      for (const module of this.#requiredModules.get(file) ?? []) {
        const required = isReserved(module) || isSkipped(module) ? undefined : this.find(module)
        if (required) reached.add(required)
      }
      if (this.#opaqueFiles.has(file)) for (const own of this.#pluginFiles.values()) reached.add(own)
    }
    return this.files.filter((file) => reached.has(file))
  }

  async #readLibraries(): Promise<void> {
    const roots = this.nameInPath === undefined ? [rocksTree] : [join(this.folder, '../../..'), rocksTree]
    const unread = this.files
    for (const file of unread) {
      const uses = usesOf(file)
      if (!Array.isArray(uses) || uses.some(computesName)) this.#opaqueFiles.add(file)
      // A syntax error is reported when the file is required or checked.
      if (!Array.isArray(uses)) continue
      this.readsSecrets ||= !file.isPenlight && uses.some(readsSecrets)
      const modules = await requiredBy(file, uses)
      this.#requiredModules.set(file, modules)
      for (const module of modules) {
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
  const folder = file.path.replace(moduleEnding, '')
  if (uses.some(computesName) && (await isFolder(folder)))
    for await (const path of luaPathsIn(folder))
      modules.add(`${moduleAt(file.chunk)}.${moduleAt(relative(folder, path))}`)
  return modules
}

function computesName({ module, names }: Use): boolean {
  return module === undefined && names.includes('require')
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
  // Other modules in Debian's tree would take precedence over Troop's own.
  for (const root of isPenlight(module) ? [...roots, penlightTree] : roots) {
    for (const name of [`${stem}.lua`, `${stem}/init.lua`]) {
      const file = await readLua(join(root, name), root).catch(() => undefined)
      if (file && isPenlight(module))
        return { ...file, source: penlightPreamble + file.source, isPenlight: true }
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
