import { createHash } from 'node:crypto'
import { expect } from 'chai'
import fc from 'fast-check'
import { ConnectionError } from '../../../../src/proxy/http2/errors.ts'
import { errorCodes } from '../../../../src/proxy/http2/frames.ts'
import { decodeHuffman, encodeHuffman, huffmanLength } from '../../../../src/proxy/http2/huffman.ts'

const allBytes = String.fromCharCode(...Array(256).keys())

describe("HPACK's Huffman code", () => {
  it('encodes and decodes the strings of RFC 7541, appendix C', () => {
    const examples = {
      'www.example.com': 'f1e3c2e5f23a6ba0ab90f4ff',
      'no-cache': 'a8eb10649cbf',
      302: '6402',
      307: '640eff',
    }
    for (const [text, hex] of Object.entries(examples)) {
      expect(encode(text).toString('hex')).equal(hex)
      expect(decode(Buffer.from(hex, 'hex'))).equal(text)
    }
  })

  it('gives each byte its code of appendix B', () => {
    // The digest of the appendix's first 256 codes in a row, padded with ones.
    const digest = '612dcf67552ffb6affc04a2ab910a4d347e4ad06e4a43544871071d831a2c076'
    expect(createHash('sha256').update(encode(allBytes)).digest('hex')).equal(digest)
  })

  it('decodes each byte at each position within a byte', () => {
    // The code of `0` has five bits.
    for (let zeros = 0; zeros < 8; zeros++) {
      const texts = [...allBytes].map((char) => '0'.repeat(zeros) + char)
      expect(texts.map((text) => decode(encode(text)))).deep.equal(texts)
    }
  })

  it('decodes empty and long strings of the shortest code', () => {
    for (const length of [0, 4095, 4096, 4097, 20_000])
      expect(decode(encode('0'.repeat(length)))).equal('0'.repeat(length))
  })

  it('neither writes nor reads outside its range', () => {
    fc.assert(
      fc.property(fc.uint8Array(), fc.nat(255), (bytes, other) => {
        const text = String.fromCharCode(...bytes)
        const target = Buffer.alloc(huffmanLength(text) + 2, other)
        encodeHuffman(text, target, 1)
        expect([...target]).deep.equal([other, ...encode(text), other])
        expect(decodeHuffman(target, 1, target.length - 1)).equal(text)
      }),
    )
  })

  const invalid = {
    'a whole byte of padding': 'ff',
    'long padding after a symbol': '1fff',
    'padding with a zero': '1e',
    'a code that breaks off': 'fffe',
    'the symbol that ends a string': 'fffffffc7f',
  }
  for (const [name, hex] of Object.entries(invalid))
    it(`rejects ${name}`, () => {
      expect(() => decode(Buffer.from(hex, 'hex')))
        .throw(ConnectionError)
        .property('errorCode', errorCodes.compression)
    })
})

function encode(text: string): Buffer {
  const code = Buffer.alloc(huffmanLength(text))
  encodeHuffman(text, code, 0)
  return code
}

function decode(code: Buffer): string {
  return decodeHuffman(code, 0, code.length)
}
