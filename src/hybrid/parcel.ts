// An answer that is too large for one frame: lines of JSON, cut into parts and compressed. The carrier packs
// it whole before the first part leaves, so a slow link holds no transaction of Postgres.
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { RpcProtocol } from '../base/rpc/errors.ts'

/** Before compression, which takes about 2 ms. A ping or a push waits for one part at most. */
export const partBytes = 256 << 10

const lineEnd = 0x0a

export class Parcel {
  /** In base64. */
  readonly parts: string[] = []
  #bytes = 0
  #rest: Buffer[] = []
  #restBytes = 0

  /** The size of all parts. */
  get bytes(): number {
    return this.#bytes
  }

  /** @param json  one record */
  add(json: string): void {
    const line = Buffer.from(`${json}\n`)
    this.#rest.push(line)
    this.#restBytes += line.length
    if (this.#restBytes >= partBytes) this.#cut(partBytes)
  }

  /** Adds the result of the call as the last record. */
  close(json: string): this {
    this.add(json)
    this.#cut(1)
    return this
  }

  #cut(leastBytes: number): void {
    let rest = Buffer.concat(this.#rest)
    for (; rest.length >= leastBytes; rest = rest.subarray(partBytes)) {
      const part = deflateRawSync(rest.subarray(0, partBytes), { level: 1 }).toString('base64')
      this.parts.push(part)
      this.#bytes += part.length
    }
    this.#rest = [rest]
    this.#restBytes = rest.length
  }
}

/** Turns the parts of one parcel into its records. */
export class ParcelReader {
  /** The beginning of a line that a later part ends. */
  #begun: Buffer[] = []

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
      records.push(JSON.parse(Buffer.concat([...this.#begun, bytes.subarray(start, end)]).toString()))
      this.#begun = []
      start = end + 1
    }
    this.#begun.push(bytes.subarray(start))
    return records
  }
}
