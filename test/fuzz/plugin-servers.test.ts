// The two codecs of plugin servers, with complete, truncated and damaged calls in pieces of any size.
import { ExtData, encode } from '@msgpack/msgpack'
import { expect } from 'chai'
import fc from 'fast-check'
import { FrameReader } from '../../src/plugins/servers/frame-reader.ts'
import { msgpackProtocol } from '../../src/plugins/servers/msgpack-wire.ts'
import { list } from '../../src/plugins/servers/protobuf-codecs.ts'
import { encodeFrame, protobufProtocol } from '../../src/plugins/servers/protobuf-wire.ts'
import type { Protocol } from '../../src/plugins/servers/wire.ts'
import { anyJson, isUnpolluted, runs } from './runs.ts'

const pieceBytes = fc.integer({ min: 1, max: 100 })
const edits = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 4 })
const names = fc.constantFrom(
  'kong.log.err',
  'kong.response.exit',
  'kong.client.authenticate',
  'kong.ctx.shared.set',
  'kong.response.set_headers',
)

const codecs = [
  {
    title: 'Protocol Buffers',
    protocol: protobufProtocol,
    values: anyJson,
    write: (name: string, args: unknown[]) =>
      Buffer.concat([Buffer.from([name.length, 0, 0, 0]), Buffer.from(name), encodeFrame(list, args)]),
    tooLarge: ['ffffffff', '00'.repeat(40)],
  },
  {
    title: 'MessagePack',
    protocol: msgpackProtocol,
    // The decoder rejects this key.
    values: anyJson.filter((value) => !JSON.stringify(value).includes('__proto__')),
    write: (Method: string, Args: unknown[]) => Buffer.from(encode([1, 1, null, { Data: { Method, Args } }])),
    tooLarge: ['dbffffffff', 'ddffffffff', 'dcffffdcffff', '00'.repeat(10)],
  },
]

/** Begins a phase on a server that sends these bytes and hangs up. */
async function firstCall(protocol: Protocol, bytes: Uint8Array, size: number) {
  const frames = new FrameReader(protocol.measure)
  for (let at = 0; at < bytes.length; at += size) frames.receive(Buffer.from(bytes.subarray(at, at + size)))
  frames.end(new Error('hung up'))
  return protocol.open({ read: () => frames.read(), write() {}, close() {} }).begin(0, 'access')
}

const asJson = (value: unknown) => JSON.stringify(value, (_, member) => member ?? null)

for (const { title, protocol, values, write, tooLarge } of codecs)
  describe(`${title} of a plugin server`, () => {
    const lists = fc.array(values, { maxLength: 20 })

    it('decodes a complete call as it was written, and rejects a truncated call', () =>
      fc.assert(
        fc.asyncProperty(lists, pieceBytes, fc.nat(), async (args, size, cut) => {
          const bytes = write('kong.log.err', args)
          expect(asJson(await firstCall(protocol, bytes, size))).to.equal(
            asJson({ name: 'kong.log.err', args }),
          )
          expect(
            await firstCall(protocol, bytes.subarray(0, cut % bytes.length), size).catch(String),
          ).to.include('hung up')
        }),
        runs(100),
      ))

    it('decodes a damaged call as a call or an error, and never as the end of the phase', () =>
      fc.assert(
        fc.asyncProperty(names, lists, edits, pieceBytes, async (name, args, changes, size) => {
          const bytes = write(name, args)
          for (const [at, byte] of changes) bytes[at % bytes.length] = byte
          // In Go's protocol, a length of 0 is the end of the phase.
          fc.pre(bytes[0] !== 0)
          const outcome = await firstCall(protocol, bytes, size).catch((error) => error)
          expect(outcome instanceof Error || Array.isArray(outcome?.args)).to.equal(true)
          expect(isUnpolluted()).to.equal(true)
        }),
        runs(300),
      ))

    it('rejects oversized and excess frames at their first bytes', async () => {
      for (const hex of tooLarge)
        expect(await firstCall(protocol, Buffer.from(hex, 'hex'), 1).catch(String)).to.include('RangeError')
    })
  })

describe('the length of a value in MessagePack', () => {
  it('equals the length of its encoding, whatever bytes follow', () => {
    const bytes = fc
      .oneof(fc.nat(17), fc.constantFrom(300, 70_000))
      .map((length) => Buffer.alloc(length, 'x'))
    const long = [bytes, bytes.map(String), bytes.map((data) => new ExtData(1, data))]
    const value = fc.oneof(
      fc.jsonValue(),
      fc.maxSafeInteger(),
      fc.integer(),
      fc.dictionary(fc.string(), fc.nat(70_000), { minKeys: 16 }),
      ...long,
    )
    fc.assert(
      fc.property(value, fc.uint8Array(), (one, rest) => {
        const encoded = encode(one)
        expect(msgpackProtocol.measure(Buffer.concat([encoded, rest]))).to.equal(encoded.length)
      }),
      runs(200),
    )
  })
})
