// Streams the lines of a log from a file or standard input. The log may have gzip, and be UTF-8 or UTF-16.
import { createReadStream } from 'node:fs'
import { resolve } from 'node:path'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { codeOf, describeError, TroopError } from '../../base/errors.ts'
import { decoderFor } from '../../base/text-decoding.ts'

/** A line of this length holds a batch of about 5,000 records, and parsing it takes about 40 MB. */
export const lineLengthMax = 8 * 2 ** 20

type Chunks = AsyncIterable<Buffer>

/**
 * Yields the lines in batches. Null stands for a line that is too long.
 * @param name  `-` for standard input
 * @throws {TroopError} `log-unreadable`
 */
export async function* readLines(name: string, dir: string): AsyncGenerator<(string | null)[]> {
  let rest: string | null = ''
  const join = (text: string) =>
    rest === null || rest.length + text.length > lineLengthMax ? null : rest + text
  try {
    const source = name === '-' ? process.stdin : createReadStream(resolve(dir, name))
    for await (const text of decode(await decompress(source))) {
      const lines: (string | null)[] = text.split('\n')
      lines[0] = join(lines[0] as string)
      rest = lines.pop() as string | null
      yield lines
    }
  } catch (error) {
    const reason = codeOf(error) === 'ENOENT' ? 'it does not exist' : describeError(error)
    throw new TroopError('log-unreadable', `cannot read ${logName(name)}: ${reason}`)
  }
  yield [rest]
}

export function logName(name: string): string {
  return name === '-' ? 'stdin' : name
}

async function decompress(source: Chunks): Promise<Chunks> {
  const [head, chunks] = await peek(source)
  return head.toString('hex', 0, 2) === '1f8b' ? gunzip(chunks) : chunks
}

/** zlib ends without an error at a zero byte after a member, although further members can follow. */
async function* gunzip(source: Chunks): AsyncGenerator<Buffer> {
  let size = 0
  async function* counted() {
    for await (const chunk of source) {
      size += chunk.length
      yield chunk
    }
  }
  const stream = createGunzip({ chunkSize: 2 ** 16 })
  yield* pipeline(counted(), stream, () => {})
  if (stream.bytesWritten < size)
    throw new Error(`unexpected data after ${stream.bytesWritten} bytes of gzip`)
}

async function* decode(source: Chunks): AsyncGenerator<string> {
  const [head, chunks] = await peek(source)
  const decoder = decoderFor(head)
  for await (const chunk of chunks) yield decoder.decode(chunk, { stream: true })
}

/** Returns at least the first two bytes, and all chunks. */
async function peek(source: Chunks): Promise<[Buffer, Chunks]> {
  const iterator = source[Symbol.asyncIterator]()
  let head = Buffer.alloc(0)
  while (head.length < 2) {
    const { done, value } = await iterator.next()
    if (done) break
    head = Buffer.concat([head, value])
  }
  async function* all() {
    yield head
    yield* { [Symbol.asyncIterator]: () => iterator }
  }
  return [head, all()]
}
