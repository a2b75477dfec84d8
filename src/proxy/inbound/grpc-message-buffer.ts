// Buffers a partial gRPC message until it is complete. If the upstream fails in between, the gateway's status
// then follows a complete message. After a partial message, grpc-go reports any status as INTERNAL.

/** A flag and a length precede each message. */
const prefixBytes = 5

/** Larger messages are forwarded in parts, so that a call buffers no more than the smallest HTTP/2 window. */
const heldBytesMax = 64 * 1024

const noBytes = Buffer.alloc(0)

export class GrpcMessageBuffer {
  /** Has the size of the incomplete message, or of its prefix while that is incomplete. */
  #buffer = noBytes
  #heldBytes = 0
  /** The remaining bytes of a large message that is being forwarded unbuffered. */
  #passingBytes = 0

  /** Returns the bytes to send now, which may be a part of `chunk`. Keeps no reference to `chunk`. */
  pass(chunk: Uint8Array): Uint8Array {
    if (this.#heldBytes + chunk.length < this.#buffer.length) {
      this.#hold(chunk)
      return noBytes
    }
    const bytes = this.#heldBytes > 0 ? Buffer.concat([this.release(), chunk]) : chunk
    let at = this.#passingBytes
    this.#passingBytes = 0
    while (at < bytes.length) {
      const size = sizeAt(bytes, at)
      if (at + size > bytes.length && size <= heldBytesMax) {
        this.#buffer = Buffer.allocUnsafe(size)
        this.#hold(bytes.subarray(at))
        return bytes.subarray(0, at)
      }
      at += size
    }
    this.#passingBytes = at - bytes.length
    return bytes
  }

  /** Returns the held bytes, and clears the buffer. */
  release(): Uint8Array {
    const held = this.#heldBytes > 0 ? this.#buffer.subarray(0, this.#heldBytes) : noBytes
    this.#buffer = noBytes
    this.#heldBytes = 0
    return held
  }

  #hold(part: Uint8Array): void {
    this.#buffer.set(part, this.#heldBytes)
    this.#heldBytes += part.length
  }
}

/**
 * Returns the size of the message that starts at `at`, including its prefix. If the flag is not valid in
 * gRPC, all remaining data counts as one message.
 */
function sizeAt(bytes: Uint8Array, at: number): number {
  if ((bytes[at] as number) > 1) return Number.POSITIVE_INFINITY
  if (at + prefixBytes > bytes.length) return prefixBytes
  let length = 0
  for (let i = 1; i < prefixBytes; i++) length = 256 * length + (bytes[at + i] as number)
  return prefixBytes + length
}
