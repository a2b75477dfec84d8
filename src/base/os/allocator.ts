// The allocator of glibc, which holds the buffers of sockets and TLS, bodies, and the memory of V8's
// compiler. It keeps freed blocks for as long as one block behind them is in use, and Node has no call that
// changes this.
import { createRequire } from 'node:module'

/**
 * Returns a function that gives free blocks of all threads back to the system, see malloc_trim(3). Returns
 * undefined with another C library, or if the optional package koffi is missing.
 */
export function loadTrim(): (() => void) | undefined {
  try {
    const koffi = createRequire(import.meta.url)('koffi') as typeof import('koffi')
    const libc = koffi.load('libc.so.6')
    const trim = libc.func('int malloc_trim(size_t pad)')
    return () => void trim(0)
  } catch {
    return undefined
  }
}
