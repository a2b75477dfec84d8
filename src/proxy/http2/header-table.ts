// HPACK's two tables of header fields (RFC 7541, 2.3 and 4). Indexes start at 1 with the static table, and
// continue through the dynamic table, newest entry first.

/** RFC 7541, appendix A. */
export const staticTable: readonly (readonly [name: string, value: string])[] = [
  [':authority', ''],
  [':method', 'GET'],
  [':method', 'POST'],
  [':path', '/'],
  [':path', '/index.html'],
  [':scheme', 'http'],
  [':scheme', 'https'],
  [':status', '200'],
  [':status', '204'],
  [':status', '206'],
  [':status', '304'],
  [':status', '400'],
  [':status', '404'],
  [':status', '500'],
  ['accept-charset', ''],
  ['accept-encoding', 'gzip, deflate'],
  ['accept-language', ''],
  ['accept-ranges', ''],
  ['accept', ''],
  ['access-control-allow-origin', ''],
  ['age', ''],
  ['allow', ''],
  ['authorization', ''],
  ['cache-control', ''],
  ['content-disposition', ''],
  ['content-encoding', ''],
  ['content-language', ''],
  ['content-length', ''],
  ['content-location', ''],
  ['content-range', ''],
  ['content-type', ''],
  ['cookie', ''],
  ['date', ''],
  ['etag', ''],
  ['expect', ''],
  ['expires', ''],
  ['from', ''],
  ['host', ''],
  ['if-match', ''],
  ['if-modified-since', ''],
  ['if-none-match', ''],
  ['if-range', ''],
  ['if-unmodified-since', ''],
  ['last-modified', ''],
  ['link', ''],
  ['location', ''],
  ['max-forwards', ''],
  ['proxy-authenticate', ''],
  ['proxy-authorization', ''],
  ['range', ''],
  ['referer', ''],
  ['refresh', ''],
  ['retry-after', ''],
  ['server', ''],
  ['set-cookie', ''],
  ['strict-transport-security', ''],
  ['transfer-encoding', ''],
  ['user-agent', ''],
  ['vary', ''],
  ['via', ''],
  ['www-authenticate', ''],
]

/** The default size of a dynamic table. Troop neither uses nor allows a larger one. */
export const tableBytesMax = 4096

/** The size of a field, in a table and in a header list (RFC 7541, 4.1). */
export function fieldBytes(name: string, value: string): number {
  return name.length + value.length + 32
}

export class DynamicTable<Entry extends { readonly bytes: number }> {
  /** Oldest first. There are 128 at most. */
  readonly #entries: Entry[] = []
  readonly #onEvicted: ((entry: Entry) => void) | undefined
  #bytes = 0
  #bytesMax = tableBytesMax

  constructor(onEvicted?: (entry: Entry) => void) {
    this.#onEvicted = onEvicted
  }

  get bytesMax(): number {
    return this.#bytesMax
  }

  /** @param index  an HPACK index, greater than the length of the static table */
  get(index: number): Entry | undefined {
    return this.#entries[this.#entries.length + staticTable.length - index]
  }

  /** An entry that is larger than the table empties it. */
  add(entry: Entry): void {
    this.#entries.push(entry)
    this.#bytes += entry.bytes
    this.#evict()
  }

  resize(bytesMax: number): void {
    this.#bytesMax = bytesMax
    this.#evict()
  }

  #evict(): void {
    while (this.#bytes > this.#bytesMax) {
      const oldest = this.#entries.shift() as Entry
      this.#bytes -= oldest.bytes
      this.#onEvicted?.(oldest)
    }
  }
}
