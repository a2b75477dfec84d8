// The modules with which libraries encrypt sessions and read keys.
import { deflateRawSync, gunzipSync, inflateRawSync, inflateSync } from 'node:zlib'
import { expect } from 'chai'
import { LuaBench } from '../../../support/plugins/lua-bench.ts'
import { luaOptions } from '../../../support/plugins/lua-gateway.ts'

const bytes = (hex: unknown) => Buffer.from(String(hex), 'hex')

describe('the modules of Lua for sessions', () => {
  let lua: LuaBench
  before(() => {
    lua = new LuaBench({}, { lua: luaOptions() })
  })

  describe('resty.openssl.kdf', () => {
    const start =
      'local kdf, hex, key, salt, info = require "resty.openssl.kdf", require("resty.string").to_hex, ... '

    it('gives the keys of RFC 5869, A.1, at once and in two steps', async () => {
      const source = `${start}
        local hkdf = kdf.new("HKDF")
        local prk = hkdf:derive(32, { digest = "sha256", key = key, salt = salt, mode = kdf.HKDEF_MODE_EXTRACT_ONLY })
        return hex(prk), hex(hkdf:derive(42, { digest = "sha256", key = prk, info = info, mode = kdf.HKDEF_MODE_EXPAND_ONLY })),
          hex(kdf.derive { type = kdf.HKDF, md = "sha256", outlen = 42, hkdf_key = key, salt = salt, hkdf_info = info })`
      const inputs = ['0b'.repeat(22), '000102030405060708090a0b0c', 'f0f1f2f3f4f5f6f7f8f9'].map(bytes)
      const prk = '077709362c2e32df0ddc3f0dc47bba6390b6c73bb50f9c3122ec844ad7c2b3e5'
      const okm = '3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf34007208d5b887185865'
      expect(await lua.run(source, ...inputs)).to.deep.equal([prk, okm, okm])
    })

    for (const [options, message] of [
      ['type = kdf.HKDF, outlen = 8161, hkdf_key = "k"', 'HKDF gives at most 8160 bytes'],
      ['type = kdf.HKDF, outlen = 32', 'the key must be a string'],
      ['type = kdf.PBKDF2', 'only HKDF is available in Troop'],
    ])
      it(`gives no key, but reports that ${message}`, async () => {
        expect(await lua.run(`${start} return kdf.derive { md = "sha256", ${options} }`)).to.deep.equal([
          undefined,
          message,
        ])
      })
  })

  describe('string.buffer', () => {
    const start = 'local b = require("string.buffer").new() '

    it('appends at its end, and consumes from its front', async () => {
      const source = `${start} b:put("abc", 6 / 2):putf("%02d", 7)
        return #b, b:get(2), b:put("xy"):tostring(), "<" .. b:skip(1), { b:get(1, 0, nil) }, b:get(5), #b,
          b:put("old"):set("new"):put(b):get(99), #b:put("z"):reset()`
      expect(await lua.run(source)).to.deep.equal([
        6,
        'ab',
        'c307xy',
        '<307xy',
        ['3', '', '07xy'],
        '',
        0,
        'newnew',
        0,
      ])
    })

    it('rejects nil, a table and a negative length', async () => {
      for (const call of ['put(nil)', 'put({})', 'get(-1)'])
        expect((await lua.failureOf(`${start} b:${call}`)).message).to.include('code:1: bad argument')
    })
  })

  describe('ffi-zlib', () => {
    const calling = (name: string) => `local text, options = ...
      local ltn12 = require "ltn12"
      local write, chunks = ltn12.sink.table()
      assert(require("ffi-zlib").${name}(ltn12.source.string(text), write, 8192, options))
      return require("resty.string").to_hex(table.concat(chunks))`

    it('writes and reads the format that windowBits selects', async () => {
      for (const [windowBits, decode] of [
        [-15, inflateRawSync],
        [15, inflateSync],
        [undefined, gunzipSync],
      ] as const) {
        const packed = bytes(await lua.run(calling('deflateGzip'), 'abc', { windowBits }))
        expect(decode(packed).toString()).to.equal('abc')
        expect(await lua.run(calling('inflateGzip'), packed, windowBits)).to.deep.equal(['616263'])
      }
    })

    it('rejects bad data, and a result above the limit', async () => {
      const failureOf = async (data: Buffer) =>
        (await lua.failureOf(calling('inflateGzip'), data, -15)).message
      expect(await failureOf(bytes('ffff'))).to.include('data error')
      expect(await failureOf(deflateRawSync(Buffer.alloc(100_001)))).to.include('proxy.held_body_max')
    })
  })

  it('decodes keys in both alphabets of base64 with the parser of tokens', async () => {
    const source = `local parser = require "kong.plugins.jwt.jwt_parser"
      return parser:base64_decode("Pj4+Pz8/"), parser:base64_decode("Pj4-Pz8_"), parser:base64_decode("*") == nil`
    expect(await lua.run(source)).to.deep.equal(['>>>???', '>>>???', true])
  })
})
