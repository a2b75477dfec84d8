// The program as a few files of JavaScript, which start much faster than its sources. suite.ts builds them once per run,
// in the layout of the package. A test file that runs by itself starts the sources.
import { copyFile, readFile, symlink } from 'node:fs/promises'
import { dirname, join, relative, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { Plugin } from 'esbuild'
import { root } from './sources.ts'

const bundleVariable = 'BUNDLED_PROGRAM'

/** The program of a checkout, which prints its commands as `npm run`. */
export const sourceProgram = join(root, 'src', 'bin.ts')

/** The file that `node` runs as `troop`. */
export const troopProgram = process.env[bundleVariable] ?? sourceProgram

/** The file that `node` runs as `kong`. */
export const kongProgram = troopProgram.replace(/bin(?=\.[jt]s$)/, 'kong-bin')

/** Modules that are loaded by their path: by `node`, by oclif, as a thread, as a child process and by plugins. */
const entryPoints = [
  'src/bin.ts',
  'src/kong-bin.ts',
  'commands/index.ts',
  'src/node/workers/worker.ts',
  'src/local-copy/sqlite-thread.ts',
  'src/node/declarative/configuration-child.ts',
  'src/plugin-api/module-hooks.ts',
  'src/index.ts',
  'src/testing/testing.ts',
  // Loaded at their first use, by src/lua/parts.ts.
  'src/lua/check/source-check.ts',
  'src/lua/fields/expressions.ts',
  'src/lua/plugins/lua-plugin.ts',
  'src/lua/plugins/plugin-check.ts',
  'src/lua/snippets/snippets.ts',
]

/** These packages look for files of their own, or are CommonJS and loaded by `import()`, which loses their names in a bundle. */
const external = ['@prometheus-io/client', 'ioredis', 'pg-format', 'pg-native', 'protobufjs']

/** Packages in CommonJS need `require` for Node's modules. */
const banner = `import { createRequire as requireAt } from 'node:module'
const require = requireAt(import.meta.url)`

/**
 * Builds the program in the empty directory `dir`.
 * @returns  environment variables for the processes that are to use it
 */
export async function bundleProgram(dir: string): Promise<Record<string, string>> {
  const { build } = await import('esbuild')
  const outdir = join(dir, 'dist')
  await build({
    absWorkingDir: root,
    entryPoints,
    outbase: root,
    outdir,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    // Errors are named after their classes.
    keepNames: true,
    external,
    banner: { js: banner },
    plugins: [keepPlaces(outdir), includeOclif, importHttpLazily],
    logLevel: 'error',
  })
  await copyFile(join(root, 'package.json'), join(dir, 'package.json'))
  for (const path of ['node_modules', 'dist/page']) await symlink(join(root, path), join(dir, path))
  return { [bundleVariable]: join(outdir, 'src', 'bin.js') }
}

/** Modules find other files from their own place, so each is told the place that it has in the package. */
function keepPlaces(outdir: string): Plugin {
  return {
    name: 'keep-places',
    setup(build) {
      build.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
        if (path.includes(`${sep}node_modules${sep}`)) return undefined
        const place = join(outdir, relative(root, path)).replace(/\.ts$/, '.js')
        const contents = (await readFile(path, 'utf8'))
          // The bundle includes the packages that the global `require` names.
          .replace('const require = createRequire(import.meta.url)', '')
          .replaceAll('import.meta.url', JSON.stringify(pathToFileURL(place)))
          .replaceAll('import.meta.filename', JSON.stringify(place))
        return { contents, loader: 'ts' }
      })
    },
  }
}

/** An import of `node:http` loads Node's web client (src/base/http/http.ts), so packages get the module without one. */
const importHttpLazily: Plugin = {
  name: 'import-http-lazily',
  setup(build) {
    build.onResolve({ filter: /^(node:)?http$/ }, ({ kind }) =>
      kind === 'import-statement' ? { path: 'http', namespace: 'builtin' } : undefined,
    )
    build.onLoad({ filter: /^http$/, namespace: 'builtin' }, () => ({
      contents: `export default process.getBuiltinModule('node:http')`,
    }))
  },
}

/**
 * oclif is 150 files, which take a third of a command's time. It is CommonJS, so a module in front of it lists its names,
 * and its files are told their directory.
 */
const includeOclif: Plugin = {
  name: 'include-oclif',
  setup(build) {
    build.onResolve({ filter: /^@oclif\/core$/ }, ({ path }) => ({ path, namespace: 'names' }))
    build.onLoad({ filter: /^@oclif\/core$/, namespace: 'names' }, async ({ path }) => {
      const names = Object.keys((await import(path)).default)
      const entry = JSON.stringify(fileURLToPath(import.meta.resolve(path)))
      return { contents: `export const { ${names} } = require(${entry})`, resolveDir: root }
    })
    build.onLoad({ filter: /@oclif.core.lib.*\.js$/ }, async ({ path }) => ({
      contents: (await readFile(path, 'utf8')).replaceAll('__dirname', JSON.stringify(dirname(path))),
    }))
  },
}
