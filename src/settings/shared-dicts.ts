// The setting `lua.shared_dicts`, whose entries have the form of nginx's `lua_shared_dict`.
import { memoryLimit } from '../base/os/container-memory.ts'

export const sharedDictForm = /^([^\s,]+)\s+(\d+)([km]?)$/i

/**
 * The limit for all dictionaries together. A full store is compacted under its lock, which takes longer the
 * larger it is.
 */
const declaredBytesMax = 128 * 2 ** 20

/** Returns the declared size of each dictionary, in bytes. */
function declaredSizes(entries: readonly string[]): Map<string, number> {
  return new Map(
    entries.map((entry) => {
      const [, name = '', digits, unit = ''] = sharedDictForm.exec(entry) ?? []
      return [name, Number(digits) * 1024 ** ['', 'k', 'm'].indexOf(unit.toLowerCase())]
    }),
  )
}

/** Returns the fraction of its declared size that each dictionary gets. It is 1 if they all fit. */
export function grantedShare(entries: readonly string[], limitBytes = memoryLimit()): number {
  const declaredBytes = declaredSizes(entries)
    .values()
    .reduce((sum, bytes) => sum + bytes, 0)
  return Math.min(1, Math.min(declaredBytesMax, limitBytes / 4) / declaredBytes)
}

export function dictionarySizes(entries: readonly string[], limitBytes = memoryLimit()): Map<string, number> {
  const share = grantedShare(entries, limitBytes)
  return new Map([...declaredSizes(entries)].map(([name, bytes]) => [name, Math.floor(bytes * share)]))
}
