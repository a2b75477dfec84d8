// Valid requests and responses, and the form in which readers report them.
import type { Random } from '../../../src/base/random.ts'
import { pick, randomInteger } from '../../simulation/chance.ts'

export type Role = 'client' | 'server'
export type Field = readonly [name: string, value: string]

/** Each character is a byte. */
export interface Message {
  /** A response can have informational heads before its final one. */
  heads: Field[][]
  body: string
  trailers: Field[]
  isWhole: boolean
}

/** Some are in HPACK's static table, and the encoder has rules of its own for some. */
const names = [
  'accept',
  'accept-encoding',
  'authorization',
  'cookie',
  'etag',
  'set-cookie',
  'x-a',
  'x-b',
  'x-request-id',
]
const values = ['', '0', 'a=b', 'gzip, deflate', 'a \t b', 'caf\xe9', 'a value that often repeats']

/** Lengths around the size boundaries of HPACK's integers, and up to more than its table holds. */
const valueLengths = [1, 5, 20, 20, 60, 126, 127, 128, 255, 900, 900, 4100]

export function emptyMessage(): Message {
  return { heads: [], body: '', trailers: [], isWhole: false }
}

/** Returns a message for `receiver`. */
export function makeMessage(random: Random, receiver: Role, bodyBytesMax: number): Message {
  const length = Math.min(
    bodyBytesMax,
    pick(random, [0, 0, 1, 10, 300, 16_384, randomInteger(random, bodyBytesMax)]),
  )
  // With a prime period, a piece that is lost or out of order is detected.
  const body = Buffer.alloc(length, random.hex(61), 'hex').toString('latin1')
  const start = receiver === 'server' ? requestStart(random) : statusOf(random, ['200', '200', '404', '418'])
  const head = [...start, ...makeFields(random, 7)]
  if (oneIn(random, 2)) head.push(['content-length', String(length)])
  // These two need CONTINUATION frames.
  if (oneIn(random, 30)) head.splice(start.length, 7, ['x-a', '~'.repeat(9000)], ['x-b', '^'.repeat(9000)])
  const early = receiver === 'client' && oneIn(random, 5) ? [statusOf(random, ['102', '103'])] : []
  return {
    heads: [...early, head],
    body,
    trailers: oneIn(random, 3) ? makeFields(random, 4) : [],
    isWhole: true,
  }
}

/** Sorts the pseudo-header fields, whose order has no meaning. */
export function inOrder(fields: readonly Field[]): Field[] {
  return [...fields.filter(isPseudo).sort(), ...fields.filter((field) => !isPseudo(field))]
}

export function oneIn(random: Random, count: number): boolean {
  return randomInteger(random, count) === 0
}

/** Returns up to `cutsMax + 1` pieces, of which some can be empty. */
export function cut(random: Random, bytes: Buffer, cutsMax: number): Buffer[] {
  const cuts = Array.from({ length: randomInteger(random, cutsMax + 1) }, () =>
    randomInteger(random, bytes.length + 1),
  )
  return [0, ...cuts.sort((a, b) => a - b)].map((from, i) => bytes.subarray(from, cuts[i]))
}

function isPseudo([name]: Field): boolean {
  return name.startsWith(':')
}

function requestStart(random: Random): Field[] {
  return [
    [':authority', pick(random, ['test', 'a.test:8443', '[::1]'])],
    [':method', pick(random, ['GET', 'POST', 'PUT', 'OPTIONS'])],
    [':path', pick(random, ['/', '/index.html', `/a?b=${random.hex(4)}`])],
    [':scheme', pick(random, ['http', 'https'])],
  ]
}

function statusOf(random: Random, statuses: readonly string[]): Field[] {
  return [[':status', pick(random, statuses)]]
}

function makeFields(random: Random, below: number): Field[] {
  return Array.from({ length: randomInteger(random, below) }, () => [
    oneIn(random, 5) ? `x-${random.hex(4)}` : pick(random, names),
    oneIn(random, 2) ? pick(random, values) : makeValue(random),
  ])
}

function makeValue(random: Random): string {
  const anyByte = () => 0x21 + randomInteger(random, 0x100 - 0x21)
  const pattern = oneIn(random, 2) ? random.hex(8) : Buffer.from(Array.from({ length: 16 }, anyByte))
  return Buffer.alloc(pick(random, valueLengths), pattern).toString('latin1').replaceAll('\x7f', '!')
}
