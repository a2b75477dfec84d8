// Frees the memory of bytes that have been passed on. V8 collects its whole heap for every few dozen
// megabytes of dead buffers, and for large bodies and busy logs that costs more than their I/O.
//
// Bytes are owned if only their current holder refers to their memory. The holder may pass them on as owned,
// free them, or leave them to the garbage collector.

/** A smaller buffer costs the garbage collector less than the call that frees it. */
const freedBytesMin = 8 * 1024

/** Returns a copy that `freeBytes` can free if it is large enough to be worth freeing. */
export function copyBytes(bytes: Uint8Array): Buffer {
  const copy =
    bytes.length < freedBytesMin ? Buffer.allocUnsafe(bytes.length) : Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  return copy
}

/**
 * Frees owned bytes, which are empty afterwards. A part of a larger buffer is left alone. No write of the
 * bytes may be under way.
 */
export function freeBytes(bytes: Uint8Array): void {
  if (canBeFreed(bytes)) (bytes.buffer as ArrayBuffer).transfer(0)
}

/**
 * Returns a write callback that frees the owned bytes on success. After a failure, the system may still refer
 * to them.
 */
export function freeAfterWrite(bytes: Uint8Array): ((error?: Error | null) => void) | undefined {
  if (!canBeFreed(bytes)) return undefined
  return (error) => {
    if (!error) freeBytes(bytes)
  }
}

function canBeFreed(bytes: Uint8Array): boolean {
  return bytes.length >= freedBytesMin && bytes.length === bytes.buffer.byteLength
}
