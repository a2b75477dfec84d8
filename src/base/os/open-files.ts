// File descriptors of this process, from /proc on Linux (proc(5)).
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { codeOf } from '../errors.ts'

/** Undefined if unknown or unlimited. Node raises the soft limit to the hard one at startup. */
export function openFilesMax(): number | undefined {
  try {
    const [, soft] = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? []
    return soft === undefined ? undefined : Number(soft)
  } catch {
    return undefined
  }
}

/** Undefined if unknown, e.g. because no descriptor is left to read it. */
export function openFiles(): number | undefined {
  try {
    // Kernels before 6.2 report no count. Reading the directory uses a descriptor itself.
    return statSync('/proc/self/fd').size || readdirSync('/proc/self/fd').length - 1
  } catch {
    return undefined
  }
}

/** True if the process or the machine has no descriptors left. */
export function isOutOfFiles(error: unknown): boolean {
  return ['EMFILE', 'ENFILE'].includes(codeOf(error) ?? '')
}
