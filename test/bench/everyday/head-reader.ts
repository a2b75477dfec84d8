export const headEnd = '\r\n\r\n'
const headEndBytes = Buffer.from(headEnd)

/** Separates the head of an HTTP/1.1 message from its body. */
export class HeadReader {
  #start: Buffer | undefined

  /** Returns undefined until the head is complete. `rest` is the part of the body that has arrived. */
  take(chunk: Buffer): { readonly head: string; readonly rest: Buffer } | undefined {
    const bytes = this.#start === undefined ? chunk : Buffer.concat([this.#start, chunk])
    const length = bytes.indexOf(headEndBytes)
    this.#start = length < 0 ? Buffer.from(bytes) : undefined
    if (length < 0) return undefined
    return { head: bytes.toString('latin1', 0, length), rest: bytes.subarray(length + headEnd.length) }
  }
}

export function contentLengthOf(head: string): number {
  return Number(/\r\ncontent-length: *(\d+)/i.exec(head)?.[1])
}
