import { expect } from 'chai'
import { ConnectionError } from '../../../../src/proxy/http2/errors.ts'
import { errorCodes } from '../../../../src/proxy/http2/frames.ts'
import type { HeaderSection } from '../../../../src/proxy/http2/header-section.ts'
import { HpackDecoder } from '../../../../src/proxy/http2/hpack-decoder.ts'
import { HpackEncoder } from '../../../../src/proxy/http2/hpack-encoder.ts'
import { NodePeer } from '../../../fuzz/http2/node-peer.ts'
import { fieldsOf } from '../../../fuzz/http2/troop-peer.ts'
import { seededRandom } from '../../../simulation/chance.ts'
import { preface, readFrames, request, text, types } from '../../../support/proxy/http2-frames.ts'

type Head = Record<string, string>

const limits = { fieldsMax: 100, bytesMax: 65_536 }

// The examples of RFC 7541, appendix C.
const get = { ':method': 'GET', ':scheme': 'http', ':path': '/', ':authority': 'www.example.com' }
const requests = [
  get,
  { ...get, 'cache-control': 'no-cache' },
  { ...get, ':scheme': 'https', ':path': '/index.html', 'custom-key': 'custom-value' },
]
const redirect = {
  ':status': '302',
  'cache-control': 'private',
  date: 'Mon, 21 Oct 2013 20:13:21 GMT',
  location: 'https://www.example.com',
}
const responses = [
  redirect,
  { ...redirect, ':status': '307' },
  {
    ...redirect,
    ':status': '200',
    date: 'Mon, 21 Oct 2013 20:13:22 GMT',
    'content-encoding': 'gzip',
    'set-cookie': 'foo=ASDJKHQKBZXOQWEOPIUAXQWEOIU; max-age=3600; version=1',
  },
]
const blocks = {
  'C.3': [
    '828684410f7777772e6578616d706c652e636f6d',
    '828684be58086e6f2d6361636865',
    '828785bf400a637573746f6d2d6b65790c637573746f6d2d76616c7565',
  ],
  'C.4': [
    '828684418cf1e3c2e5f23a6ba0ab90f4ff',
    '828684be5886a8eb10649cbf',
    '828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf',
  ],
  'C.5': [
    '4803333032580770726976617465611d4d6f6e2c203231204f637420323031332032303a31333a323120474d546e1768747470733a2f2f7777772e6578616d706c652e636f6d',
    '4803333037c1c0bf',
    '88c1611d4d6f6e2c203231204f637420323031332032303a31333a323220474d54c05a04677a69707738666f6f3d4153444a4b48514b425a584f5157454f50495541585157454f49553b206d61782d6167653d333630303b2076657273696f6e3d31',
  ],
  'C.6': [
    '488264025885aec3771a4b6196d07abe941054d444a8200595040b8166e082a62d1bff6e919d29ad171863c78f0b97c8e9ae82ae43d3',
    '4883640effc1c0bf',
    '88c16196d07abe941054d444a8200595040b8166e084a62d1bffc05a839bd9ab77ad94e7821dd7f2e6c7b335dfdfcd5b3960d5af27087f3672c1ab270fb5291f9587316065c003ed4ee5b1063d5007',
  ],
}

/** Adds `a: b`, an entry of 34 bytes. */
const addEntry = '4001610162'
const newestEntry = 'be'

describe('HpackDecoder', () => {
  for (const example of ['C.3', 'C.4'] as const)
    it(`decodes the requests of RFC 7541, ${example}`, () => {
      const decoder = new HpackDecoder(limits)
      expect(blocks[example].map((hex) => headOf(decode(hex, decoder)))).deep.equal(requests)
    })

  for (const example of ['C.5', 'C.6'] as const)
    it(`decodes the responses of ${example}, and keeps three entries in a table of 256 bytes`, () => {
      const decoder = new HpackDecoder(limits)
      decode('3fe101', decoder)
      expect(blocks[example].map((hex) => headOf(decode(hex, decoder)))).deep.equal(responses)
      expect(Object.keys(headOf(decode('bebfc0', decoder)))).deep.equal([
        'set-cookie',
        'content-encoding',
        'date',
      ])
      expect(() => decode('c1', decoder)).throw(ConnectionError)
    })

  it('keeps an entry that fills the table, and lets the entry that evicts it reuse its name', () => {
    const { fields } = decode(`3f03${addEntry}7e0163${newestEntry}`)
    expect(fields.map(({ line }) => line)).deep.equal(['a: b\r\n', 'a: c\r\n', 'a: c\r\n'])
  })

  it('keeps no fields beyond its limits, but still updates the table', () => {
    for (const limit of [{ fieldsMax: 3 }, { bytesMax: 3 * 34 }]) {
      const decoder = new HpackDecoder({ ...limits, ...limit })
      const section = decode(`${addEntry}${newestEntry.repeat(3)}4001630164`, decoder)
      expect(section.fields).length(3)
      expect(section.validateTrailers()).property('errorCode', errorCodes.enhanceYourCalm)
      expect(headOf(decode(newestEntry, decoder))).deep.equal({ c: 'd' })
    }
  })

  const invalid = {
    'index 0': '80',
    'a name beyond the table': '7e0161',
    'an index for a field that was not to be indexed': `0001610162${newestEntry}`,
    'an index for a field that is never indexed': `1001610162${newestEntry}`,
    'an index after an oversized entry has emptied the table': `${addEntry}7e${text('x'.repeat(4064)).toString('hex')}${newestEntry}`,
    'a table of 4,097 bytes': '3fe21f',
    'a table size after a field': '8220',
    'an integer that would wrap around to a valid one': '3f8080808010',
    'an integer that breaks off': '3f80',
    'a string that breaks off': '0001610262',
    'a name without a value': '000161',
  }
  for (const [name, hex] of Object.entries(invalid))
    it(`rejects ${name}`, () => {
      expect(() => decode(hex))
        .throw(ConnectionError)
        .property('errorCode', errorCodes.compression)
    })
})

describe('HpackEncoder', () => {
  it('encodes the requests of RFC 7541, C.4 byte for byte', () => {
    const encoder = new HpackEncoder()
    expect(requests.map((head) => encode(head, encoder))).deep.equal(blocks['C.4'])
  })

  it('writes names in lower case, and values without spaces around them', () => {
    expect(encode({ A: ' \tb ' })).equal(addEntry)
  })

  it('writes values of any length', () => {
    for (const length of [0, 126, 127, 128, 254, 255, 256, 16_510, 16_511, 40_000]) {
      const head = { a: '\xff'.repeat(length) }
      expect(headOf(decode(encode(head)))).deep.equal(head)
    }
  })

  it('marks credentials and short cookies as never indexed, each time', () => {
    const encoder = new HpackEncoder()
    for (const name of ['authorization', 'proxy-authorization', 'cookie'])
      for (let i = 0; i < 2; i++) expect(encode({ [name]: 'a=b' }, encoder), name).match(/^1f/)
  })

  it('preserves the never-indexed flag, even if its table has the field', () => {
    const encoder = new HpackEncoder()
    encode({ a: 'b' }, encoder)
    expect(encoder.encode(decode('1001610162').fields).toString('hex')).equal('1f2f0162')
  })

  it('announces the smallest and the last table size once, and uses no more than 4,096 bytes', () => {
    const encoder = new HpackEncoder()
    encode({ a: 'b' }, encoder)
    for (const bytes of [100, 0, 65_536]) encoder.limitTable(bytes)
    expect(encode({ a: 'b' }, encoder)).equal(`203fe11f${addEntry}`)
    expect(encode({ a: 'b' }, encoder)).equal(newestEntry)
  })

  const traffic: Record<string, (id: string, i: number) => Head> = {
    'an API': (id, i) => ({
      'content-type': 'application/json',
      'content-length': String(100 + i),
      'x-kong-request-id': id,
      'x-kong-upstream-latency': String(i % 7),
      'ratelimit-remaining': String(1000 - i),
    }),
    'a web site': (id) => ({
      'content-type': 'text/html; charset=utf-8',
      'cache-control': 'private, max-age=0',
      etag: `"${id}"`,
      'set-cookie': 'theme=dark; Path=/; Secure',
    }),
    gRPC: () => ({ 'content-type': 'application/grpc', 'grpc-accept-encoding': 'identity,gzip' }),
  }
  for (const [name, fieldsFor] of Object.entries(traffic))
    it(`makes the response heads of ${name} no larger than nghttp2 does`, async () => {
      const random = seededRandom(1)
      const heads = Array.from({ length: 100 }, (_, i) => ({
        ':status': '200',
        date: new Date(100 * i).toUTCString(),
        via: '1.1 troop',
        ...fieldsFor(random.hex(16), i),
      }))
      const encoder = new HpackEncoder()
      const bytes = heads.map((head) => encode(head, encoder)).join('').length / 2
      expect(bytes).at.most(await bytesByNghttp2(heads))
    })
})

/** The block lies between other bytes, as it does in a read. */
function decode(hex: string, decoder = new HpackDecoder(limits)): HeaderSection {
  return decoder.decode(Buffer.from(`00${hex}0000`, 'hex'), 1, 1 + hex.length / 2)
}

function encode(head: Head, encoder = new HpackEncoder()): string {
  return encoder.encode(fieldsOf(Object.entries(head))).toString('hex')
}

function headOf(section: HeaderSection): Head {
  const pseudo = (['method', 'scheme', 'path', 'authority', 'status'] as const).filter(
    (name) => section[name],
  )
  return Object.fromEntries([
    ...pseudo.map((name) => [`:${name}`, section[name]]),
    ...section.fields.map(({ name, value }) => [name, value]),
  ])
}

async function bytesByNghttp2(heads: readonly Head[]): Promise<number> {
  const server = new NodePeer('server')
  const waiting = [...heads]
  server.onRequest = (stream) => stream.respond(waiting.shift(), { endStream: true })
  server.receive(Buffer.concat([preface, ...heads.map((_, i) => request(1 + 2 * i))]))
  const sent: Buffer[] = []
  readFrames(await server.takeOutput(), ({ type, payload }) => type === types.headers && sent.push(payload))
  await server.end()
  expect(sent).length(heads.length)
  return Buffer.concat(sent).length
}
