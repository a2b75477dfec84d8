// Finds uses of Kong and nginx APIs in Lua code that Troop does not support.
import { once } from '../../../base/packages.ts'
import { luaLibraries } from '../libraries.ts'
import { isPenlight, penlightLimits } from '../modules/penlight.ts'
import { absentMembers } from '../pdk/absent-members.ts'
import { kongDbLimit } from '../pdk/kong-db.ts'
import { describeUnsupportedEvent } from '../pdk/kong-events.ts'
import { validateRegex } from '../pdk/ngx-re.ts'
import { variableNames } from '../pdk/ngx-variables.ts'
import { isLogMember, isProvidedMember } from '../pdk/request-tables.ts'
import { missingPenlightHint, standardLibraries, unsupportedModules } from '../runtime/standard-library.ts'
import { NameTree } from './name-tree.ts'
import type { Use } from './uses.ts'

export interface UnsupportedUse {
  readonly line: number
  readonly message: string
}

export interface CheckContext {
  /** The uses in all code that shares its globals with the checked code. Default: the checked uses. */
  readonly allUses?: readonly Use[]
  readonly hasModule?: (name: string) => boolean
  /** The names in the setting `lua.variables`. */
  readonly variables?: readonly string[]
  /** Also reports globals that are nil in Kong too, which are usually misspelt. */
  readonly isStrict?: boolean
}

/** Kong has these globals, so code that uses one expects it. Any other unknown global is nil in Kong too. */
const globalsOfKong = new Set([
  'debug',
  'package',
  'jit',
  'ndk',
  'module',
  'newproxy',
  'gcinfo',
  'collectgarbage',
  'dofile',
  'loadfile',
  'getfenv',
  'setfenv',
])

/** Kong has these modules, so code that tries one with `pcall` works there, and silently does less here. */
const modulesOfKong =
  /^(?:kong\.(?!plugins\.|enterprise)|resty\.|ngx\.|pl\.|socket\b|ssl\b|lfs$|lpeg$|lyaml$)/

/**
 * Kong and its plugins set these members of a request's tables. In Troop they are nil, unless
 * request-tables.ts has them.
 */
const setByKong =
  /^(?:ngx\.ctx\.(?:KONG_\w+|balancer_data|buffered_\w+|delay(?:ed)?_response|host_port|plugin_id|router_matches\.(?!uri_captures)\w+|workspace)|kong\.ctx\.shared\.(?:authenticated_session|proxy_cache_hit))\b/

/** Kong reads these members after a plugin has assigned them. Troop does not. */
const readByKong = /^ngx\.ctx\.(?:(?:buffered_proxying|delay(?:ed)?_response)$|(?:route|service)\b)/

/**
 * Code for older versions of Kong has these names (kong/plugins and kong/pdk/log.lua lack them), and fails in
 * Kong 3 as well.
 */
const removedFromKong = new Set(['kong.plugins.base_plugin', 'kong.log.error'])

const files = /^(?:io|pl\.(?:file|utils\.read(?:file|lines)|(?:config|data|seq|sip)\.(?:lines|read)))\b/
const credentials =
  /^kong\.(?:db\.(?:acls|jwt_secrets|\w+auth_credentials|oauth2_(?:credentials|tokens))|plugins\.acl\.groups)\b/
const events = /^kong\.worker_events\b/

/** Only installed plugins have these names, with which they read the node's secrets. */
const forPlugins: readonly (readonly [path: RegExp, what: string])[] = [
  [/^os\.getenv\b/, 'the environment'],
  [files, 'files'],
  [credentials, 'credentials'],
  [events, 'events'],
]

const declared = once(() => {
  const names = NameTree.of([...standardLibraries, ...luaLibraries])
  for (const name of variableNames) names.globals.add(['ngx', 'var', name])
  return names
})

/** True for a use of the libraries that need snippets to be isolated. */
export function readsSecrets({ module, names }: Use): boolean {
  return [files, credentials, events].some((pattern) => pattern.test(pathOf(module, names)))
}

export function isReplaceable(module: string): boolean {
  return luaLibraries.some(({ name, replaceable }) => replaceable && name === module)
}

/** True for the modules that Troop has or rejects, even if the user has a file of that name. */
export function isReserved(module: string): boolean {
  return treeOf(module) ? !isReplaceable(module) : Object.hasOwn(unsupportedModules, module)
}

/** Reports each missing name once, at its first line. */
export function findUnsupportedUses(uses: readonly Use[], context: CheckContext = {}): UnsupportedUse[] {
  const writes = (context.allUses ?? uses).filter(({ kind }) => kind === 'write')
  const defined = new Set(writes.map(({ module, names }) => pathOf(module, names)))
  for (const name of context.variables ?? []) defined.add(`ngx.var.${name}`)
  const lines = new Map<string, number>()
  for (const use of uses) {
    const name = findUnsetMember(use) ?? (isNeeded(use) ? findMissing(use, context) : undefined)
    const problem = use.regex
      ? validateRegex(use.regex.pattern, use.regex.options, !!context.hasModule)
      : use.event
        ? describeUnsupportedEvent(use.event.source, use.event.name)
        : validateWrite(use)
    // Only plugins have modules of their own.
    const forbidden = context.hasModule ? undefined : findForbiddenUse(use)
    const message =
      forbidden ?? (name === undefined || defined.has(name) ? problem : describeUnsupported(name))
    if (message !== undefined && !lines.has(message)) lines.set(message, use.line)
  }
  return [...lines].map(([message, line]) => ({ line, message }))
}

function findForbiddenUse(use: Use): string | undefined {
  for (const [pattern, resource] of isNeeded(use) ? forPlugins : []) {
    const [name] = pattern.exec(pathOf(use.module, use.names)) ?? []
    if (name) return `Troop does not support ${name} here: only installed plugins can read ${resource}`
  }
  return undefined
}

function validateWrite({ kind, module, names, writesFile }: Use): string | undefined {
  if (writesFile) return 'Troop does not support io.open for writing: Lua can only read files'
  if (kind !== 'write' || module !== undefined) return undefined
  const path = names.join('.')
  if (readByKong.test(path)) return `Troop ignores an assignment to ${path}`
  const isPdkMember = /^kong\.(?!ctx\b)\w+\./.test(path) && !declared().globals.findMissing(names)
  return isPdkMember ? `Troop's built-in plugins do not call a replacement for ${path}` : undefined
}

function findUnsetMember({ module, names }: Use): string | undefined {
  const [path] = setByKong.exec(pathOf(module, names)) ?? []
  return path === undefined || isProvidedMember(path) ? undefined : path
}

function isNeeded({ kind, module = '', names, isTested }: Use): boolean {
  // Libraries differ between versions, so code tests their members. Kong's own are always there.
  if (isTested && module !== '' && names.length > 0) return false
  return kind === 'read' || (kind === 'try' && modulesOfKong.test(module))
}

function findMissing({ module, names }: Use, { hasModule, isStrict }: CheckContext): string | undefined {
  const limited = [module, pathOf(module, names.slice(0, 1))].find((name) => reasonIn(penlightLimits, name))
  if (module !== undefined && limited) return limited
  if (module !== undefined && hasModule?.(module) && !isReserved(module)) return undefined
  const tree = module === undefined ? declared().globals : treeOf(module)
  if (module !== undefined && !tree) return `the module ${module}`
  const missing = tree?.findMissing(names)
  if (!missing) return undefined
  const isNilInKong = module === undefined && missing.length === 1 && !globalsOfKong.has(names[0] as string)
  return isNilInKong && !isStrict ? undefined : pathOf(module, missing)
}

/** The tables of the standard library are modules too. */
function treeOf(module: string): NameTree | undefined {
  const { globals, modules } = declared()
  const isStandard = standardLibraries.some(({ name }) => name === module)
  return modules.get(module) ?? (isStandard ? globals.get(module) : undefined)
}

function pathOf(module: string | undefined, names: readonly string[]): string {
  return (module === undefined ? names : [module, ...names]).join('.')
}

function describeUnsupported(name: string): string {
  const reason = reasonIn(absentMembers, name) ?? reasonIn(penlightLimits, name)
  if (reason) return `Troop does not support ${name}: ${reason}`
  if (isLogMember(name)) return `Troop does not support ${name} before the log phase`
  if (name.startsWith('kong.db.')) return `Troop does not support ${name}: ${kongDbLimit}`
  const module = name.replace('the module ', '')
  if (removedFromKong.has(module)) return `Troop does not support ${name}, and neither does Kong 3`
  if (isPenlight(module) && !isReserved(module.split('.', 2).join('.')))
    return `Troop cannot find ${name}: ${missingPenlightHint}`
  return `Troop does not support ${name}${Object.hasOwn(unsupportedModules, module) ? `: ${unsupportedModules[module]}` : ''}`
}

function reasonIn(namesByReason: Readonly<Record<string, readonly string[]>>, name = ''): string | undefined {
  return Object.keys(namesByReason).find((reason) => namesByReason[reason]?.includes(name))
}
