// Bundles the program into a few files of JavaScript, which start much faster than its sources. The package,
// the image and the tests run this bundle. docs/internals/building.md describes it.
import { cp, glob, mkdir, readFile, writeFile } from 'node:fs/promises'
import { dirname, join, posix, relative, sep } from 'node:path'
import { type BuildOptions, build, type OutputFile, type Plugin } from 'esbuild'
import { keepClassNames } from './class-names.ts'
import { licencesOf } from './licences.ts'
import { packagePatches } from './package-patches.ts'

const root = join(import.meta.dirname, '..', '..')

/** Source maps name the sources relative to this folder, wherever the bundle is written. */
const outdir = join(root, 'dist')

/**
 * Modules that are loaded by their path: by `node`, by oclif, as a thread, as a child process and by plugins.
 */
const entryPoints = [
  'src/bin.ts',
  'src/kong-bin.ts',
  'commands/index.ts',
  'src/node/workers/worker.ts',
  'src/catalog/local-copy/sqlite-thread.ts',
  'src/catalog/local-copy/reader-thread.ts',
  'src/plugins/shipped/oas-validation/yaml-thread.ts',
  'src/features/config-files/configuration-child.ts',
  'src/plugins/api/module-hooks.ts',
  'src/index.ts',
  'src/testing/testing.ts',
  // Loaded at their first use, by src/plugins/lua/parts.ts and src/plugins/servers/servers.ts.
  'src/plugins/lua/check/source-check.ts',
  'src/plugins/lua/fields/expressions.ts',
  'src/plugins/lua/fields/getters.ts',
  'src/plugins/lua/plugins/lua-plugin.ts',
  'src/plugins/lua/plugins/plugin-check.ts',
  'src/plugins/lua/snippets/snippets.ts',
  'src/plugins/servers/server-plugins.ts',
]

/**
 * The packages of src/base/packages.ts. Each gets its own file, since a thread holds the text of all files
 * that it loads.
 */
const lazyPackages = ['luaparse', 'pino', 're2js', 'yaml']

/**
 * These packages look for files of their own, or are CommonJS and loaded by `import()`, which loses their
 * named exports in a bundle.
 */
const external = ['@aws-sdk/*', '@smithy/*', 'ioredis', 'pg-native', 'protobufjs']

/**
 * The banner has this placeholder instead of the path from its file to `dist`, which differs between files.
 */
const pathPlaceholder = '<path to dist>'

/**
 * Packages in CommonJS need `require` for Node's modules, and `preserveModuleLocation` needs `placeInDist`.
 */
const banner = `import { createRequire as requireAt } from 'node:module';
const require = requireAt(import.meta.url);
const placeInDist = (path) => new URL('${pathPlaceholder}/' + path, import.meta.url).href;`

const commonOptions = {
  absWorkingDir: root,
  outdir,
  bundle: true,
  platform: 'node',
  target: 'node24',
  // A linked node_modules must not bring its real path into the maps.
  preserveSymlinks: true,
  // The files do not refer to their maps, so Node never loads them. src/base/source-locations.ts reads them
  // on demand.
  sourcemap: 'external',
  sourcesContent: false,
  legalComments: 'none',
  metafile: true,
  write: false,
  logLevel: 'error',
} as const satisfies BuildOptions

/** Writes the bundle, its source maps and the licences of its packages into `dist`. */
export async function writeBundle(dist: string): Promise<void> {
  const results = await Promise.all([
    build({
      ...commonOptions,
      entryPoints,
      outbase: root,
      chunkNames: 'chunks/[name]-[hash]',
      splitting: true,
      format: 'esm',
      external,
      define: { __dirname: 'import.meta.dirname' },
      banner: { js: banner },
      plugins: [...packagePatches, ownModules],
    }),
    build({
      ...commonOptions,
      entryPoints: lazyPackages.map((name) => ({ in: name, out: `packages/${name}` })),
      outExtension: { '.js': '.cjs' },
      format: 'cjs',
    }),
  ])
  await Promise.all(results.flatMap(({ outputFiles }) => outputFiles).map((file) => writeOutput(dist, file)))
  // The Lua libraries and the plugin servers' launcher find these files relative to their own location.
  for await (const path of glob('src/**/*.{lua,cjs}', { cwd: root }))
    await cp(join(root, path), join(dist, path))
  const inputs = results.flatMap(({ metafile }) => Object.keys(metafile.inputs))
  await writeFile(join(dist, 'LICENSES'), await licencesOf(root, inputs))
}

async function writeOutput(dist: string, { path, text }: OutputFile): Promise<void> {
  const target = join(dist, relative(outdir, path))
  await mkdir(dirname(target), { recursive: true })
  await writeFile(target, toAscii(text.replace(pathPlaceholder, portablePath(dirname(path), outdir))), {
    mode: text.startsWith('#!') ? 0o755 : 0o644,
  })
}

/**
 * A single non-ASCII character makes V8 hold a whole file in two bytes per character. esbuild leaves some in
 * comments and patterns.
 */
function toAscii(text: string): string {
  return text.replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

const ownModules: Plugin = {
  name: 'own-modules',
  setup(build) {
    build.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const location = portablePath(root, path).replace(/\.ts$/, '.js')
      const source = await readFile(path, 'utf8')
      const located = location === 'src/base/packages.js' ? requireBundledPackages(source) : source
      return {
        contents: keepClassNames(preserveModuleLocation(importZodByName(located), location)),
        loader: 'ts',
      }
    })
  },
}

/**
 * Modules find other files relative to their own location, so each gets the location that it would have
 * without a bundle.
 */
function preserveModuleLocation(source: string, location: string): string {
  const url = `placeInDist('${location}')`
  return source
    .replaceAll('import.meta.url', url)
    .replaceAll('import.meta.filename', `require('node:url').fileURLToPath(${url})`)
}

function requireBundledPackages(source: string): string {
  return source.replace(/require\('([\w-]+)'\)/g, (call, name) =>
    lazyPackages.includes(name) ? `require('../../packages/${name}.cjs')` : call,
  )
}

/**
 * esbuild omits the unused parts of a namespace, such as zod's translations, but must keep all of the object
 * `z`.
 */
function importZodByName(source: string): string {
  return source.replace(`import { z } from 'zod'`, `import * as z from 'zod'`)
}

function portablePath(from: string, to: string): string {
  return relative(from, to).replaceAll(sep, posix.sep)
}
