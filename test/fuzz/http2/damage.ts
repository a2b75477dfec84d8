// Changes to fields and frames. Most make them invalid; the comparison does not need to know which.
import type { Random } from '../../../src/base/random.ts'
import { pick, randomInteger } from '../../simulation/chance.ts'
import { frame, int32 } from '../../support/proxy/http2-frames.ts'
import { type Field, oneIn } from './messages.ts'

const oddValues: Readonly<Record<string, readonly string[]>> = {
  ':method': ['', 'CONNECT', 'HEAD', 'get', 'GET /'],
  ':path': ['', '*', 'a', '/a b', '/\xe9', '/\r\n', '/#', 'http://test/'],
  ':scheme': ['', 'HTTP', 'ftp', '1'],
  ':authority': ['', 'a@test', 'test/', 'a b'],
  ':status': ['', '20', '099', '100', '101', '204', '304', '999', '2000', '+20'],
  ':protocol': ['websocket'],
  'content-length': ['', '0', '00', '1', '10', '+1', '-1', '1, 1', ' 1', '1e1', '18446744073709551617'],
  host: ['', 'test', 'TEST', 'other', ' test', 'a/b'],
  te: ['', 'trailers', 'Trailers', 'gzip', ' trailers'],
  connection: ['close', '\n'],
  'keep-alive': ['1'],
  'proxy-connection': ['close'],
  'transfer-encoding': ['chunked'],
  upgrade: ['h2c'],
  priority: ['u=1, i', '(', ' u=1'],
  'x-a': [' a', 'a\t', 'a\r\nb: c', '\0', '\x7f'],
  'X-A': ['a'],
  'a b': ['c'],
  'a:b': ['c'],
  '': ['', 'a'],
}

const oddNumbers = [0, 1, 2, 3, 16_383, 2 ** 24, 2 ** 31 - 65_536, 2 ** 31 - 65_535, 2 ** 31 - 1, 2 ** 31]

export function damageFields(random: Random, fields: readonly Field[]): Field[] {
  const at = randomInteger(random, fields.length)
  const place = randomInteger(random, fields.length + 1)
  const [name, value] = fields[at] ?? ['x', '']
  const [oddName, choices] = pick(random, Object.entries(oddValues))
  const odd: Field = [oddName, pick(random, choices)]
  return pick<() => Field[]>(random, [
    () => [...fields, odd],
    () => [...fields, odd],
    () => fields.toSpliced(place, 0, odd),
    () => fields.toSpliced(at, 1),
    () => fields.toSpliced(place, 0, [name, value]),
    () => fields.toSpliced(at, 1).toSpliced(place, 0, [name, value]),
    () => fields.toSpliced(at, 1, [name, pick(random, oddValues[name] ?? choices)]),
    () => fields.toSpliced(at, 1, [withAnyByte(random, name), value]),
    () => fields.toSpliced(at, 1, [name, withAnyByte(random, value)]),
  ])()
}

export function damageFrames(random: Random, frames: readonly Buffer[]): Buffer[] {
  const at = randomInteger(random, frames.length)
  const place = randomInteger(random, frames.length + 1)
  const chosen = frames[at] as Buffer
  const withByte = (index: number, change: (byte: number) => number) =>
    frames.with(at, Buffer.from(chosen.with(index, change(chosen[index] as number))))
  const flip = (byte: number) => byte ^ (1 << randomInteger(random, 8))
  return pick(random, [
    () => frames.toSpliced(at, 1),
    () => frames.toSpliced(place, 0, chosen),
    () => frames.toSpliced(at, 1).toSpliced(place, 0, chosen),
    () => frames.toSpliced(place, 0, oddFrame(random)),
    () => frames.toSpliced(place, 0, oddFrame(random)),
    () => frames.with(at, resized(random, chosen)),
    // The type, the flags and the stream; then any position in the header and the pad length, and any
    // position at all.
    () => withByte(3, () => randomInteger(random, 18)),
    () => withByte(4, flip),
    () => withByte(8, () => randomInteger(random, 10)),
    () => withByte(randomInteger(random, Math.min(10, chosen.length)), flip),
    () => withByte(randomInteger(random, chosen.length), flip),
  ])()
}

export function settingFrame(id: number, value: number): Buffer {
  return frame('settings', 0, 0, Buffer.of(0, id, ...int32(value)))
}

function oddFrame(random: Random): Buffer {
  const id = pick(random, [0, 0, 1, 1, 2, 3, 5, 99])
  const number = pick(random, oddNumbers)
  return pick(random, [
    settingFrame(randomInteger(random, 10), number),
    frame('windowUpdate', 0, id, int32(number)),
    frame('reset', 0, id, int32(number)),
    frame('priority', 0, id, Buffer.of(...int32(number), 0)),
    frame('goaway', 0, 0, Buffer.concat([int32(id), int32(number)])),
    frame('data', randomInteger(random, 16), id, Buffer.alloc(randomInteger(random, 3), 1)),
    frame('ping', 1, id, Buffer.alloc(8)),
  ])
}

function resized(random: Random, bytes: Buffer): Buffer {
  const length = oneIn(random, 4)
    ? pick(random, [0, 16_385])
    : Math.max(0, bytes.length - 9 + pick(random, [-1, 1]))
  const result = Buffer.concat([bytes], 9 + length)
  result.writeUIntBE(length, 0, 3)
  return result
}

function withAnyByte(random: Random, text: string): string {
  const at = randomInteger(random, text.length + 1)
  return text.slice(0, at) + String.fromCharCode(randomInteger(random, 256)) + text.slice(at)
}
