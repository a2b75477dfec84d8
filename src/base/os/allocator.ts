// The allocator of glibc, which holds the buffers of sockets and TLS, bodies, and the memory of V8's
// compiler. It keeps freed blocks for as long as a block at a higher address is in use, and Node has no API
// to change this.

import { loadLibc } from '../libc.ts'

/** See madvise(2). */
const dontNeed = 4

/** See mallopt(3). */
const options = { trimThreshold: -1, mmapThreshold: -3 }

/** Returns a function that gives free blocks of all threads back to the system, see malloc_trim(3). */
export function loadTrim(): (() => void) | undefined {
  const libc = loadLibc()
  return libc && (() => void libc.trim(0))
}

/**
 * From now on, blocks of a megabyte or more go back to the system as soon as they are freed. By default, each
 * thread keeps up to twice the largest block that was ever freed, where `malloc_trim` does not reach it.
 */
export function releaseLargeBlocks(): void {
  for (const option of Object.values(options)) loadLibc()?.setAllocatorOption(option, 2 ** 20)
}

/** Gives the complete pages within `bytes` back to the system, if it can. They then read as zeros. */
export function discardPages(bytes: Uint8Array): void {
  const libc = loadLibc()
  if (!libc) return
  const address = Number(libc.memset(bytes, 0, 0))
  const from = Math.ceil(address / libc.pageBytes) * libc.pageBytes
  const to = Math.floor((address + bytes.length) / libc.pageBytes) * libc.pageBytes
  if (to > from) libc.advise(from, to - from, dontNeed)
}
