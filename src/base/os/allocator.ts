// The allocator of glibc, which holds the buffers of sockets and TLS, bodies, and the memory of V8's
// compiler. It keeps freed blocks for as long as a block at a higher address is in use, and Node has no API
// to change this.

import { loadLibc } from '../libc.ts'

/** See madvise(2). */
const dontNeed = 4

/** Returns a function that gives free blocks of all threads back to the system, see malloc_trim(3). */
export function loadTrim(): (() => void) | undefined {
  const libc = loadLibc()
  return libc && (() => void libc.trim(0))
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
