// Reads the repository's source files as text, for the checks of tidy.test.ts and for docs.ts. No parser is
// needed, since Biome formats imports and declarations uniformly.
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join, normalize, relative } from 'node:path'

export const root = dirname(dirname(import.meta.dirname))

/** The version of this checkout. */
export const version: string = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).version

export interface Source {
  /** Relative to the root, e.g. `src/base/rpc/wire.ts`. */
  readonly path: string
  readonly text: string
  readonly imports: readonly Import[]
}

export interface Import {
  /** Relative to the root, with its extension; packages are left out. */
  readonly path: string
  /** `import type`, or `import()` in a type. */
  readonly typeOnly: boolean
}

/** All TypeScript files below these folders. */
export function readSources(...folders: readonly string[]): Source[] {
  return folders.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile() && /\.tsx?$/.test(entry.name))
      .map((entry) => readSource(relative(root, join(entry.parentPath, entry.name)))),
  )
}

function readSource(path: string): Source {
  const text = readFileSync(join(root, path), 'utf8')
  return { path, text, imports: importsOf(path, withoutComments(text)) }
}

function importsOf(path: string, code: string): Import[] {
  const statements = code.matchAll(/^(?:import|export)\s+(type\s+)?(?:[^'";]*?\sfrom\s+)?'(\.[^']+)'/gm)
  const calls = code.matchAll(/\bimport\(\s*'(\.[^']+)'\s*\)/g)
  const resolved = (specifier: string) => normalize(join(dirname(path), specifier))
  return [
    ...[...statements].map(([, type, specifier]) => ({
      path: resolved(specifier as string),
      typeOnly: type !== undefined,
    })),
    ...[...calls].map(([, specifier]) => ({ path: resolved(specifier as string), typeOnly: false })),
  ]
}

/** Returns the code with comments replaced by spaces. Comment-like content in single-line strings is kept. */
export function withoutComments(text: string): string {
  return text.replace(
    /'(?:\\.|[^'\\\n])*'|"(?:\\.|[^"\\\n])*"|\/\*[\s\S]*?\*\/|(?<![:\\/])\/\/[^\n]*/g,
    (match) => (match.startsWith('/') ? match.replace(/[^\n]/g, ' ') : match),
  )
}
