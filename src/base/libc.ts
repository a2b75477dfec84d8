// The functions of glibc that Node does not expose.
import { createRequire } from 'node:module'
import { once } from './packages.ts'

/** Undefined with another C library, or if the optional package koffi is missing. */
export const loadLibc = once(() => {
  try {
    const libc = (createRequire(import.meta.url)('koffi') as typeof import('koffi')).load('libc.so.6')
    return {
      trim: libc.func('int malloc_trim(size_t pad)'),
      setAllocatorOption: libc.func('int mallopt(int option, int value)'),
      advise: libc.func('int madvise(uintptr_t address, size_t length, int advice)'),
      // Called with a length of 0, only to get the address of a buffer.
      memset: libc.func('uintptr_t memset(void *bytes, int value, size_t length)'),
      setSocketOption: libc.func('int setsockopt(int fd, int level, int name, int *value, uint32_t length)'),
      control: libc.func('int ioctl(int fd, unsigned long request, _Out_ int *value)'),
      pageBytes: libc.func('int getpagesize()')() as number,
    }
  } catch {
    return undefined
  }
})
