// Reads .proto files (https://protobuf.dev/reference/protobuf/proto3-spec/).
import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { dirname, join, resolve } from 'node:path'
import type { Root } from 'protobufjs'
import { codeOf } from '../../../base/errors.ts'

const { resolve: resolvePackage } = createRequire(import.meta.url)

/**
 * Reads a file and what it imports. Imports are looked for in the folder of the file that imports them and in
 * those above it, since their names begin at a folder that is normally passed to the compiler.
 *
 * @throws {Error} with the file and the line
 */
export async function readProto(path: string): Promise<Root> {
  // Loaded with the first file: it takes 1.2 MB of each thread.
  const { default: protobuf } = await import('protobufjs')
  const root = new protobuf.Root()
  const sources = new Map<string, string>()

  async function add(path: string, source: string): Promise<void> {
    if (sources.has(path)) return
    sources.set(path, source)
    const { imports = [], weakImports = [] } = withErrorLocation([[path, source]], () =>
      protobuf.parse(source, root, { keepCase: true }),
    )
    for (const name of [...imports, ...weakImports]) {
      const known = protobuf.common.get(name)
      if (known) {
        if (!sources.has(name)) root.addJSON(known.nested ?? {})
        sources.set(name, '')
        continue
      }
      const found = await findImport(path, name)
      if (!found)
        throw new Error(`${locationOf(name, [[path, source]])}: no file ${name} here or in a folder above`)
      await add(...found)
    }
  }

  const source = await readText(path)
  if (source === undefined) throw new Error(`no file ${path}`)
  await add(resolve(path), source)
  withErrorLocation([...sources], () => root.resolveAll())
  return root
}

async function findImport(from: string, name: string): Promise<[path: string, source: string] | undefined> {
  for (let folder = dirname(from); ; folder = dirname(folder)) {
    const path = join(folder, name)
    const source = await readText(path)
    if (source !== undefined) return [path, source]
    if (folder === dirname(folder)) break
  }
  // protobufjs has the files that services need for options such as `google.api.http`.
  if (!name.startsWith('google/')) return undefined
  try {
    const path = resolvePackage(`protobufjs/${name}`)
    return [path, await readFile(path, 'utf8')]
  } catch {
    return undefined
  }
}

/** @returns  undefined if there is no such file */
async function readText(path: string): Promise<string | undefined> {
  try {
    return (await readFile(path, 'utf8')).replace(/^\uFEFF/, '')
  } catch (error) {
    if (codeOf(error) === 'ENOENT' || codeOf(error) === 'ENOTDIR') return undefined
    throw new Error(`cannot read ${path} (${codeOf(error)})`, { cause: error })
  }
}

type Sources = readonly (readonly [path: string, source: string])[]

/** Runs `act`, and prefixes a protobufjs error with its file and line. */
function withErrorLocation<T>(sources: Sources, act: () => T): T {
  try {
    return act()
  } catch (error) {
    const { message } = error as Error
    const [, what, line] = /^(.*) \((?:.*, )?(line \d+)\)$/s.exec(message) ?? []
    const location = line
      ? `${sources[0]?.[0]}, ${line}`
      : locationOf(/'([^']+)'|\w+$/.exec(message), sources)
    throw new Error(`${location}: ${what ?? message}`, { cause: error })
  }
}

function locationOf(match: string | RegExpExecArray | null, sources: Sources): string {
  const name = typeof match === 'string' ? match : (match?.[1] ?? match?.[0] ?? '')
  for (const [path, source] of sources) {
    const index = source.split('\n').findIndex((line) => line.split(/[\s"'(){}[\]<>;=,]+/).includes(name))
    if (index >= 0) return `${path}, line ${index + 1}`
  }
  return sources[0]?.[0] ?? ''
}
