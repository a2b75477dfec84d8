// Lua's `io` library, read-only and only for installed plugins. `open` reads the whole file, so that Lua
// holds no descriptor.
import { closeSync, constants, fstatSync, openSync, readFileSync } from 'node:fs'
import { getSystemErrorMessage } from 'node:util'
import { LuaFault } from '../runtime/errors.ts'
import { type HostResult, type LuaLibrary, results } from '../runtime/library.ts'
import { type LuaValue, stringArgument } from '../runtime/values.ts'
import { toText } from '../strings.ts'
import type { PdkContext } from './context.ts'

/** A file and the lines that are cut from it must leave memory for other plugins. */
const memoryShareMax = 1 / 8

const declaration = { name: 'io', forPlugins: true, names: ['close', 'lines', 'open'] } as const

export const ioLibraries: readonly LuaLibrary<PdkContext>[] = [
  { ...declaration, kind: 'global', internals: { read }, source: new URL('./io.lua', import.meta.url) },
  { ...declaration, kind: 'module', source: 'return io' },
]

function read({ modules, thread }: PdkContext, path: LuaValue): HostResult {
  if (!modules) throw new LuaFault('only installed plugins can read files')
  let file: number | undefined
  try {
    // Opening a pipe would block the worker.
    file = openSync(toText(stringArgument(path, 1, 'open')), constants.O_RDONLY | constants.O_NONBLOCK)
    const stats = fstatSync(file)
    if (!stats.isFile()) return results(undefined, `${path}: not a regular file`)
    if (stats.size <= thread.options.bounds.memoryBytes * memoryShareMax) return readFileSync(file)
  } catch (error) {
    if (error instanceof LuaFault) throw error
    const { errno } = error as NodeJS.ErrnoException
    return results(
      undefined,
      `${path}: ${errno ? getSystemErrorMessage(errno) : 'invalid path'}`,
      -(errno ?? 0),
    )
  } finally {
    if (file !== undefined) closeSync(file)
  }
  // Throws instead of returning nil, which a security plugin could mistake for a missing list.
  throw new LuaFault(`${path} is larger than an eighth of lua.memory_max`)
}
