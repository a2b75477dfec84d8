// Resolves imports of plugins: `troop` is the installation that runs the plugin, and a plugin's own files
// have its version (fingerprint.ts).
import { createRequire, registerHooks } from 'node:module'
import { dirname, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

/** Query parameter of module URLs. */
const versionKey = 'version'

/** A checkout has sources, the package compiled files. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'

/** Exports of the package. */
const packageExports: ReadonlyMap<string, string> = new Map([
  ['troop', new URL(`../../index.${extension}`, import.meta.url).href],
  ['troop/testing', new URL(`../../testing/testing.${extension}`, import.meta.url).href],
])

/** Modules and hooks are per thread. */
const thread = { isHooked: false }

/** Makes `troop` importable for plugins in this thread. */
export function registerTroopModules(): void {
  if (thread.isHooked) return
  thread.isHooked = true
  registerHooks({
    resolve(specifier, context, next) {
      const url = packageExports.get(specifier)
      if (url !== undefined) return { url, shortCircuit: true }
      const resolved = next(specifier, context)
      const version = isOwnImport(specifier, context.conditions) ? versionOf(context.parentURL) : null
      return version === null || !resolved.url.startsWith('file:')
        ? resolved
        : { ...resolved, url: versioned(resolved.url, version) }
    },
  })
}

/** Returns a module for `node --import` that calls `registerTroopModules` first. */
export function registrationModuleUrl(): string {
  const self = JSON.stringify(import.meta.url)
  return `data:text/javascript,import{registerTroopModules}from${encodeURIComponent(self)};registerTroopModules()`
}

export function versionedUrl(path: string, version: string): string {
  return versioned(pathToFileURL(path).href, version)
}

/** Drops CommonJS modules in the folder of `path` from the cache: their URLs carry no version. */
export function clearRequireCache(path: string): void {
  const { cache } = createRequire(path)
  const folder = dirname(path) + sep
  for (const file of Object.keys(cache)) {
    if (file.startsWith(folder) && !file.includes(`${sep}node_modules${sep}`)) delete cache[file]
  }
}

/**
 * True for an `import` of one of the plugin's own files. `require` is excluded, because it ignores the URL
 * query.
 */
function isOwnImport(specifier: string, conditions: readonly string[]): boolean {
  return /^(\.{0,2}\/|file:)/.test(specifier) && conditions.includes('import')
}

function versionOf(url: string | undefined): string | null {
  return url?.startsWith('file:') && url.includes(versionKey)
    ? new URL(url).searchParams.get(versionKey)
    : null
}

function versioned(url: string, version: string): string {
  if (fileURLToPath(url).includes(`${sep}node_modules${sep}`)) return url
  const address = new URL(url)
  address.searchParams.set(versionKey, version)
  return address.href
}
