// Public-key signatures and certificates of lua-resty-openssl. A key is kept as its PEM.
import {
  constants,
  createPrivateKey,
  createPublicKey,
  hash,
  type KeyObject,
  sign,
  verify,
  X509Certificate,
} from 'node:crypto'
import { type LuaLibrary, results } from '../runtime/library.ts'
import { LuaTable, type LuaValue } from '../runtime/values.ts'
import { bytesOf, orFailure } from './crypto-calls.ts'

const pkey: LuaLibrary<unknown> = {
  name: 'resty.openssl.pkey',
  kind: 'module',
  names: ['new', ':is_private', ':sign', ':to_PEM', ':tostring', ':verify'],
  constants: {
    PADDINGS: {
      RSA_PKCS1_PADDING: constants.RSA_PKCS1_PADDING,
      RSA_PKCS1_PSS_PADDING: constants.RSA_PKCS1_PSS_PADDING,
    },
  },
  internals: {
    /** The PEM of the public key, and that of the private one if there is one. */
    read: orFailure((text, passphrase) => {
      const key = readKey(bytesOf(text, 'the key'), passphrase)
      const exportPublic = (keyObject: KeyObject) => keyObject.export({ type: 'spki', format: 'pem' })
      if (key.type === 'public') return exportPublic(key)
      return results(exportPublic(createPublicKey(key)), key.export({ type: 'pkcs8', format: 'pem' }))
    }),
    export: orFailure(exportKey),
    sign: orFailure((pem, data, digest, padding, options) =>
      sign(digestOf(digest), bytesOf(data, 'the data'), signingKey(pem, padding, options, 'sign')),
    ),
    verify: orFailure((pem, signature, data, digest, padding, options) => {
      const key = signingKey(pem, padding, options, 'verify')
      return verify(digestOf(digest), bytesOf(data, 'the data'), key, bytesOf(signature, 'the signature'))
    }),
  },
  source: `
local M, host = ...
local key_mt = { __index = M }

function M.new(text, options)
  if type(text) ~= "string" then error("resty.openssl.pkey cannot generate keys in Troop") end
  local public, private = host.read(text, options and options.passphrase)
  if not public then return nil, "pkey.new: " .. private end
  return setmetatable({ public = public, private = private }, key_mt)
end

function M:is_private()
  return self.private ~= nil
end

function M:to_PEM(part)
  if part ~= "private" and part ~= "PrivateKey" then return self.public end
  if not self.private then return nil, "the key is not private" end
  return self.private
end

local parts = { public = true, PublicKey = true, private = true, PrivateKey = true }

function M:tostring(part, format, is_pkcs1)
  if part and not parts[part] then return nil, "pkey:tostring: can only export private or public key, not " .. part end
  local pem, err = self:to_PEM(part)
  if not pem then return nil, err end
  return host.export(pem, format or "PEM", is_pkcs1)
end

-- The message is a string, or an object of resty.openssl.digest that has received it.
local function message_of(message, algorithm)
  if type(message) == "table" then return table.concat(message.parts), message.algorithm end
  return message, algorithm
end

function M:sign(message, algorithm, padding, options)
  if not self.private then return nil, "the key is not private" end
  local data, digest = message_of(message, algorithm)
  return host.sign(self.private, data, digest, padding, options)
end

function M:verify(signature, message, algorithm, padding, options)
  local data, digest = message_of(message, algorithm)
  return host.verify(self.public, signature, data, digest, padding, options)
end
`,
}

const x509: LuaLibrary<unknown> = {
  name: 'resty.openssl.x509',
  kind: 'module',
  names: ['new', ':digest', ':get_not_after', ':get_not_before', ':get_pubkey', ':to_PEM'],
  internals: {
    read: orFailure((text) => {
      const certificate = new X509Certificate(bytesOf(text, 'the certificate'))
      return {
        der: certificate.raw,
        pem: certificate.toString(),
        key: certificate.publicKey.export({ type: 'spki', format: 'pem' }),
        not_before: certificate.validFromDate.getTime() / 1000,
        not_after: certificate.validToDate.getTime() / 1000,
      }
    }),
  },
  source: `
local M, host = ...
local certificate_mt = { __index = M }

function M.new(text)
  local certificate, err = host.read(text)
  if not certificate then return nil, "x509.new: " .. err end
  return setmetatable(certificate, certificate_mt)
end

function M:get_pubkey() return require("resty.openssl.pkey").new(self.key) end
function M:get_not_before() return self.not_before end
function M:get_not_after() return self.not_after end
function M:to_PEM() return self.pem end

function M:digest(algorithm)
  local digest, err = require("resty.openssl.digest").new(algorithm)
  if not digest then return nil, err end
  return digest:final(self.der)
end
`,
}

export const keyModules = [pkey, x509]

/** Reads a private or a public key, as PEM, JWK or DER. */
function readKey(key: Buffer, passphrase: LuaValue): KeyObject {
  const text = key.toString().trimStart()
  if (text.startsWith('{')) {
    const jwk = { key: JSON.parse(text), format: 'jwk' } as const
    return 'd' in jwk.key ? createPrivateKey(jwk) : createPublicKey(jwk)
  }
  if (text.includes('PRIVATE KEY-----'))
    return createPrivateKey({ key, passphrase: bytesOf(passphrase ?? '', 'the passphrase') })
  if (text.includes('-----BEGIN')) return createPublicKey(key)
  try {
    return createPublicKey({ key, format: 'der', type: 'spki' })
  } catch {
    return createPrivateKey({ key, format: 'der', type: 'pkcs8' })
  }
}

function exportKey(pem: LuaValue, format: LuaValue, isPkcs1: LuaValue): string | Buffer {
  const key = readKey(bytesOf(pem, 'the key'), undefined)
  const defaultType = key.type === 'public' ? 'spki' : 'pkcs8'
  if (format === 'PEM') return key.export({ type: isPkcs1 ? 'pkcs1' : defaultType, format: 'pem' })
  const der = key.export({ type: defaultType, format: 'der' })
  if (format === 'DER') return der
  if (format !== 'JWK') throw new TypeError(`expected the format PEM, DER or JWK, got ${format}`)
  return JSON.stringify({ ...key.export({ format: 'jwk' }), kid: hash('sha256', der, 'base64url') })
}

function digestOf(name: LuaValue): string | null {
  return typeof name === 'string' ? name : null
}

function signingKey(pem: LuaValue, padding: LuaValue, options: LuaValue, use: 'sign' | 'verify') {
  const option = (name: string) => (options instanceof LuaTable ? options.get(name) : undefined)
  // Tokens need a salt as long as the digest (RFC 7518, 3.5). A verifier finds the length by itself.
  const defaultSaltLength = use === 'sign' ? constants.RSA_PSS_SALTLEN_DIGEST : constants.RSA_PSS_SALTLEN_AUTO
  return {
    key: String(pem),
    dsaEncoding: option('ecdsa_use_raw') ? 'ieee-p1363' : 'der',
    ...(typeof padding === 'number' && {
      padding,
      saltLength: Number(option('pss_saltlen') ?? defaultSaltLength),
    }),
  } as const
}
