// Changes that some packages need to work, or to stay small, in a bundle.
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Plugin } from 'esbuild'
import { keepClassNames } from './class-names.ts'

/**
 * An import of `node:http` loads Node's web client (src/base/http/http.ts), so packages get the module
 * through `process.getBuiltinModule` instead.
 */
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

/** oclif is CommonJS and loaded by `import()`, so a wrapper module lists its named exports. */
const listOclifNames: Plugin = {
  name: 'list-oclif-names',
  setup(build) {
    build.onResolve({ filter: /^@oclif\/core$/ }, ({ path, namespace }) =>
      namespace === 'names' ? undefined : { path, namespace: 'names' },
    )
    build.onLoad({ filter: /^@oclif\/core$/, namespace: 'names' }, async ({ path }) => ({
      contents: `export const { ${Object.keys((await import(path)).default)} } = require('${path}')`,
      resolveDir: import.meta.dirname,
    }))
  },
}

/**
 * `accepts` brings an older copy of Koa's table of media types. It needs the table only for file extensions,
 * so Koa's will do.
 */
const shareMediaTypes: Plugin = {
  name: 'share-media-types',
  setup(build) {
    build.onResolve({ filter: /^mime-types$/ }, ({ path, kind, resolveDir }) =>
      resolveDir.endsWith('accepts')
        ? build.resolve(path, { kind, resolveDir: join(resolveDir, '..', 'koa') })
        : undefined,
    )
  },
}

/** Packages have no folder in a bundle, so they cannot find their files by `__dirname`. */
const replacements = [
  { name: 'pg-format', from: `require(__dirname + '/reserved.js')`, to: `require('./reserved.js')` },
  { name: '@oclif/core', from: `require(path.join(root, 'package.json'))`, to: `require('../package.json')` },
]

/** Fails the build if a replacement matches nothing, since the package would fail only when it is loaded. */
const rewriteFiles: Plugin = {
  name: 'rewrite-files',
  setup(build) {
    const unmatched = new Set(replacements)
    build.onLoad({ filter: /node_modules.*\.[cm]?js$/ }, async ({ path }) => {
      let contents = keepClassNames(await readFile(path, 'utf8'))
      for (const replacement of replacements) {
        if (!contents.includes(replacement.from)) continue
        contents = contents.replace(replacement.from, replacement.to)
        unmatched.delete(replacement)
      }
      return { contents }
    })
    build.onEnd(({ errors }) => {
      // A build that has failed may not have reached the packages.
      if (errors.length > 0) return undefined
      return {
        errors: [...unmatched].map(({ name, from }) => ({
          text: `${name} no longer contains the text ${from}: update src/build/package-patches.ts`,
        })),
      }
    })
  },
}

export const packagePatches: readonly Plugin[] = [
  importHttpLazily,
  listOclifNames,
  shareMediaTypes,
  rewriteFiles,
]
