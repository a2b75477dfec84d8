import {
  createCipheriv,
  createHmac,
  generateKeyPairSync,
  hash,
  sign,
  verify,
  X509Certificate,
} from 'node:crypto'
import { expect } from 'chai'
import { jwtVerify, SignJWT } from 'jose'
import type { LuaLibrary } from '../../../../src/plugins/lua/runtime/library.ts'
import { rsaCertificate, rsaCertificateKey } from '../../../support/network/certificate.ts'
import { LuaBench } from '../../../support/plugins/lua-bench.ts'

const nowSeconds = 1_700_000_000
const secret = 'a secret of at least thirty-two bytes'
const curve = generateKeyPairSync('ec', { namedCurve: 'prime256v1' })
const curvePem = curve.publicKey.export({ type: 'spki', format: 'pem' })

/** The part of `ngx` that resty.cookie uses. */
const ngx: LuaLibrary<unknown> = {
  name: 'ngx',
  kind: 'global',
  constants: { var: { http_cookie: 'a=1; session = x=y ;empty=' }, header: {} },
}

function tokenOf(claims: Record<string, unknown>, key = secret): Promise<string> {
  return new SignJWT(claims).setProtectedHeader({ alg: 'HS256' }).sign(Buffer.from(key))
}

describe('the modules of Lua', () => {
  let lua: LuaBench

  before(() => {
    lua = new LuaBench({ libraries: [ngx] })
    lua.clock.advance(nowSeconds * 1000 - lua.clock.now())
  })

  describe('cjson', () => {
    it('writes empty arrays in all the ways of OpenResty', async () => {
      const source = `
        local cjson, tools = require "cjson", require "kong.tools.cjson"
        local own = cjson.new()
        own.encode_empty_table_as_object(false)
        return cjson.encode { cjson.empty_array, setmetatable({}, cjson.array_mt), cjson.decode "[]" },
          own.encode {}, tools.encode(tools.decode_with_array_mt "[[],{}]")`
      expect(await lua.run(source)).to.deep.equal(['[[],[],{}]', '[]', '[[],{}]'])
    })

    it('keeps 16 digits, as in Kong', async () => {
      const source = 'local json = require "cjson.safe" return json.encode(json.decode(...))'
      expect(await lua.run(source, '[1234567890123456,0.1]')).to.deep.equal(['[1234567890123456,0.1]'])
    })

    it('rejects JSON that is nested too deeply', async () => {
      const [, reason] = await lua.run('return require("cjson.safe").decode(("["):rep(1e5))')
      expect(reason).to.equal('Found too many nested data structures (1001) at character 1001')
    })
  })

  describe('kong.plugins.jwt.jwt_parser', () => {
    const parser = 'local parser = require "kong.plugins.jwt.jwt_parser" local text, key = ... '

    it('reads claims, and verifies the signature and the times', async () => {
      const source = `${parser} local token = parser:new(text)
        return token.claims.name, token:verify_signature(key), token:verify_signature("other"),
          (token:check_maximum_expiration(60)), token:verify_registered_claims { "exp", "nbf" }`
      expect(await lua.run(source, await tokenOf({ name: 'Zoë', exp: nowSeconds }), secret)).to.deep.equal([
        'Zoë',
        true,
        false,
        true,
        false,
        { exp: 'token expired', nbf: 'must be a number' },
      ])
    })

    it('reports why a string is not a token', async () => {
      const unsigned = `${Buffer.from('{"alg":"none"}').toString('base64url')}.e30.`
      expect(await lua.run(`${parser} return parser:new(text)`, 'a.b')).to.deep.equal([
        undefined,
        'invalid JSON',
      ])
      expect(await lua.run(`${parser} return parser:new(text)`, unsigned)).to.deep.equal([
        undefined,
        'invalid alg',
      ])
    })

    it('does not accept a public key as a shared secret', async () => {
      const source = `${parser} return parser:new(text):verify_signature(key)`
      expect(await lua.run(source, await tokenOf({}, String(curvePem)), curvePem)).to.deep.equal([false])
    })

    it('treats a public key in DER as a key, and not as a shared secret', async () => {
      const key = new X509Certificate(rsaCertificate).publicKey
      const verify = `${parser} return parser:new(text):verify_signature(parser:base64_decode(key))`
      const signed = (alg: string) => `${Buffer.from(JSON.stringify({ alg })).toString('base64url')}.e30`
      const token = `${signed('RS256')}.${sign('sha256', Buffer.from(signed('RS256')), rsaCertificateKey).toString('base64url')}`
      for (const type of ['spki', 'pkcs1'] as const) {
        const der = key.export({ type, format: 'der' })
        const forged = `${signed('HS256')}.${createHmac('sha256', der).update(signed('HS256')).digest('base64url')}`
        expect(await lua.run(verify, token, der.toString('base64url'))).to.deep.equal([true])
        expect(await lua.run(verify, forged, der.toString('base64url'))).to.deep.equal([false])
      }
    })

    it('signs tokens that another library accepts', async () => {
      const rsa = new X509Certificate(rsaCertificate).publicKey
      const keys = [
        ['HS256', secret, Buffer.from(secret)],
        ['RS256', rsaCertificateKey, rsa],
        ['PS384', rsaCertificateKey, rsa],
        ['ES256', curve.privateKey.export({ type: 'pkcs8', format: 'pem' }), curve.publicKey],
      ] as const
      for (const [algorithm, signing, verifying] of keys) {
        const [token] = await lua.run(
          `${parser} return parser.encode({ sub = "a" }, key, text)`,
          algorithm,
          signing,
        )
        expect((await jwtVerify(String(token), verifying)).payload, algorithm).to.deep.equal({ sub: 'a' })
      }
    })
  })

  describe('resty.jwt', () => {
    const verdict = (token: string, specs = '') =>
      lua.run(
        `local v = require "resty.jwt-validators"
        local token = require("resty.jwt"):verify("${secret}", (...) ${specs})
        return token.verified, token.reason`,
        token,
      )

    it('verifies the signature, and by default the times', async () => {
      const forged = await tokenOf({}, 'another secret')
      expect((await verdict(await tokenOf({ exp: nowSeconds + 1 })))[0]).to.equal(true)
      expect(await verdict(forged)).to.deep.equal([false, `signature mismatch: ${forged.split('.')[2]}`])
      expect(await verdict('a.b')).to.deep.equal([false, 'invalid jwt string'])
      expect(await verdict(await tokenOf({ exp: nowSeconds }))).to.deep.equal([
        false,
        "'exp' claim expired at Tue, 14 Nov 2023 22:13:20 GMT",
      ])
    })

    it('applies validators and the older options', async () => {
      const token = await tokenOf({ iss: 'us', roles: ['a', 'b'], level: 2 })
      const reasons = {
        '{ iss = v.equals "us", roles = v.contains_any_of { "b" }, x = v.opt_matches "a" }':
          'everything is awesome~ :p',
        '{ level = v.greater_than(2) }': "Claim 'level' ('2') returned failure",
        '{ level = v.equals "2" }': "'level' is malformed.  Expected to be a string.",
        '{ valid_issuers = { "them" } }': "Claim 'iss' ('us') returned failure",
        '{ require_exp_claim = true }': "'exp' claim is required.",
      }
      for (const [spec, reason] of Object.entries(reasons))
        expect((await verdict(token, `, ${spec}`))[1]).to.equal(reason)
    })

    it('signs with a key, verifies with its certificate, and obeys the list of algorithms', async () => {
      const source = `
        local key, certificate = ...
        local jwt = require("resty.jwt").new()
        local text = jwt:sign(key, { header = { typ = "JWT", alg = "RS256" }, payload = { sub = "a" } })
        local before = jwt:verify(certificate, text)
        jwt:set_alg_whitelist { ES256 = 1 }
        return before.verified, before.payload, jwt:verify(certificate, text).verified`
      expect(await lua.run(source, rsaCertificateKey, rsaCertificate)).to.deep.equal([
        true,
        { sub: 'a' },
        false,
      ])
    })
  })

  describe('cryptography', () => {
    const hex = 'local hex = require("resty.string").to_hex '

    it('computes digests and MACs in parts', async () => {
      const source = `${hex}
        local sha = require("resty.sha256"):new()
        sha:update "a" sha:update "ä"
        return hex(sha:final()), hex(require("resty.openssl.digest").new("md5"):final "a"),
          hex(require("resty.openssl.hmac").new("k", "sha256"):final "a"), (require("resty.openssl.digest").new "other")`
      const mac = createHmac('sha256', 'k').update('a').digest('hex')
      expect(await lua.run(source)).to.deep.equal([hash('sha256', 'aä'), hash('md5', 'a'), mac, undefined])
    })

    it('derives the key of resty.aes as `openssl enc -md md5` does', async () => {
      const source = `${hex} local aes = require("resty.aes"):new("password", "12345678")
        return hex(aes:encrypt "hello"), aes:decrypt(aes:encrypt "hello"), (aes:decrypt "short")`
      expect(await lua.run(source)).to.deep.equal(['753928fe53233761463a45fa9602972e', 'hello', undefined])
    })

    it('encrypts with a given key and IV, and rejects a wrong or short tag', async () => {
      const [key, iv] = ['k'.repeat(32), 'i'.repeat(12)]
      const source = `${hex} local key, iv = ...
        local aes = require "resty.aes"
        local sealed = aes:new(key, nil, aes.cipher(256, "gcm"), { iv = iv }):encrypt "hello"
        local function open(tag) return (require("resty.openssl.cipher").new("aes-256-gcm"):decrypt(key, iv, sealed[1], false, nil, tag)) end
        return hex(sealed[1]), open(sealed[2]), open(("x"):rep(16)), open(sealed[2]:sub(1, 4))`
      const expected = createCipheriv('aes-256-gcm', key, iv).update('hello').toString('hex')
      expect(await lua.run(source, key, iv)).to.deep.equal([expected, 'hello', undefined, undefined])
    })

    it("signs a digest, and verifies with a certificate's key and with a JWK", async () => {
      const source = `${hex} local pem, certificate, jwk = ...
        local pkey, digest = require "resty.openssl.pkey", require("resty.openssl.digest").new "sha256"
        digest:update "text"
        local signature = pkey.new(pem):sign(digest)
        local public = require("resty.openssl.x509").new(certificate):get_pubkey()
        return hex(signature), public:verify(signature, "text", "sha256"), public:verify(signature, "other", "sha256"),
          pkey.new(jwk):to_PEM(), (pkey.new "no key")`
      const jwk = JSON.stringify(curve.publicKey.export({ format: 'jwk' }))
      const [signature, ...rest] = await lua.run(source, rsaCertificateKey, rsaCertificate, jwk)
      expect(
        verify('sha256', Buffer.from('text'), rsaCertificate, Buffer.from(String(signature), 'hex')),
      ).to.equal(true)
      expect(rest).to.deep.equal([true, false, curvePem, undefined])
    })
  })

  it('reads and sets cookies with resty.cookie', async () => {
    const source = `
      local jar = require("resty.cookie"):new()
      for _, name in ipairs { "a", "b", "a" } do jar:set { key = name, value = "1", max_age = 5, secure = true } end
      return jar:get_all(), ngx.header["Set-Cookie"]`
    expect(await lua.run(source)).to.deep.equal([
      { a: '1', session: 'x=y', empty: '' },
      ['a=1; Max-Age=5; Secure', 'b=1; Max-Age=5; Secure'],
    ])
  })

  it('has the functions of kong.tools.utils', async () => {
    const expected = {
      'is_valid_uuid(utils.uuid())': true,
      'random_string():find("^" .. ("%w"):rep(32) .. "$")': 1,
      'split("a,,b,", ",")': ['a', '', 'b', ''],
      'split(" a  b ")': ['a', 'b'],
      'split("a:b:c", ":", 2)': ['a', 'b:c'],
      'strip(" a b\\n")': 'a b',
      'deep_merge({ a = { b = 1, c = 1 }, d = true }, { a = { c = 2 }, d = false })': {
        a: { b: 1, c: 2 },
        d: false,
      },
      'table_merge(nil, { a = 1 })': { a: 1 },
      'concat({ 1 }, { 2, 3 })': [1, 2, 3],
      'is_array { 1, nil, 3 }': false,
      'table_contains({ "a" }, "a")': true,
    }
    for (const [call, value] of Object.entries(expected))
      expect(
        await lua.run(`local utils = require "kong.tools.utils" return (utils.${call})`),
        call,
      ).to.deep.equal([value])
  })
})
