// Shortens the start of the bundle that a run uses. A node has about 3,000 imports between chunks, and Node's
// resolver checks the file system and package.json for each, which is a sixth of the CPU time of a start.
//
// The tests of the package and the image run without this hook.
import { rename, writeFile } from 'node:fs/promises'
import { basename, dirname, join, relative } from 'node:path'

/** The entry points of the threads and processes that tests start most often. */
const entryPoints = [
  'src/bin.js',
  'src/node/workers/worker.js',
  'src/catalog/local-copy/sqlite-thread.js',
  'src/features/config-files/configuration-child.js',
]

/**
 * Makes the bundle in `dist` resolve its own imports by a hook. Its code stays the same. Node resolves the
 * static imports of an entry point before it runs any code, so each gets a file in front of it.
 */
export async function quickenImports(dist: string): Promise<void> {
  const hook = join(dist, 'quick-imports.js')
  await writeFile(hook, `(${registerResolver})(new URL('.', import.meta.url).href)\n`)
  for (const entryPoint of entryPoints) {
    const path = join(dist, entryPoint)
    const moved = path.replace(/\.js$/, '.main.js')
    await rename(path, moved)
    await rename(`${path}.map`, `${moved}.map`)
    const lines = [
      '#!/usr/bin/env node',
      `import '${relative(dirname(path), hook)}'`,
      `await import('./${basename(moved)}')`,
    ]
    await writeFile(path, `${lines.join('\n')}\n`, { mode: 0o755 })
  }
}

/**
 * Runs in each thread, from its source text. The imports of plugins and packages use Node's default resolver.
 * @param dist  the URL of the bundle's folder
 */
function registerResolver(dist: string): void {
  const chunks = `${dist}chunks/`
  process.getBuiltinModule('node:module').registerHooks({
    resolve(specifier, context, next) {
      const { parentURL, conditions } = context
      if (!parentURL?.startsWith(dist) || !conditions.includes('import')) return next(specifier, context)
      if (specifier.startsWith('node:')) return { url: specifier, format: 'builtin', shortCircuit: true }
      const pattern = parentURL.startsWith(chunks) ? /^\.\/([^/]+\.js)$/ : /^(?:\.\.\/)+chunks\/([^/]+\.js)$/
      const chunk = pattern.exec(specifier)?.[1]
      return chunk ? { url: chunks + chunk, format: 'module', shortCircuit: true } : next(specifier, context)
    },
  })
}
