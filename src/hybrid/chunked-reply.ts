// A reply that is too large for one frame: lines of JSON, split into parts and compressed. The control plane
// builds all of it before it sends the first part, so a slow link does not hold a Postgres transaction open.
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { RpcProtocol } from '../base/rpc/errors.ts'

/** Before compression, which takes about 2 ms. A ping or a push waits for one part at most. */
export const partBytes = 256 << 10

const lineEnd = 0x0a

export class ChunkedReply {
  /** In base64. */
  readonly parts: string[] = []
  #bytes = 0
  #pending: Buffer[] = []
  #pendingBytes = 0

  /** The size of all parts. */
  get bytes(): number {
    return this.#bytes
  }

  /** @param json  one record */
  add(json: string): void {
    const line = Buffer.from(`${json}\n`)
    this.#pending.push(line)
    this.#pendingBytes += line.length
    if (this.#pendingBytes >= partBytes) this.#flushParts(partBytes)
  }

  /** Adds the result of the call as the last record. */
  close(json: string): this {
    this.add(json)
    this.#flushParts(1)
    return this
  }

  #flushParts(minBytes: number): void {
    let rest = Buffer.concat(this.#pending)
    for (; rest.length >= minBytes; rest = rest.subarray(partBytes)) {
      const part = deflateRawSync(rest.subarray(0, partBytes), { level: 1 }).toString('base64')
      this.parts.push(part)
      this.#bytes += part.length
    }
    this.#pending = [rest]
    this.#pendingBytes = rest.length
  }
}

/** Parses the parts of one chunked reply into its records. */
export class ChunkedReplyReader {
  /** The beginning of a line that a later part ends. */
  #partialLine: Buffer[] = []

  /**
   * Returns the records that `part` completes.
   * @throws {RpcProtocol}
   */
  push(part: string): unknown[] {
    try {
      return this.#split(inflateRawSync(Buffer.from(part, 'base64'), { maxOutputLength: partBytes }))
    } catch (cause) {
      throw new RpcProtocol('expected a part of a parcel', cause)
    }
  }

  #split(bytes: Buffer): unknown[] {
    const records: unknown[] = []
    let start = 0
    for (let end = bytes.indexOf(lineEnd); end >= 0; end = bytes.indexOf(lineEnd, start)) {
      records.push(JSON.parse(Buffer.concat([...this.#partialLine, bytes.subarray(start, end)]).toString()))
      this.#partialLine = []
      start = end + 1
    }
    this.#partialLine.push(bytes.subarray(start))
    return records
  }
}
