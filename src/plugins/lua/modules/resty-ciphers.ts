// Symmetric ciphers: `resty.aes` of lua-resty-string, and `resty.openssl.cipher`.
import {
  type CipherGCM,
  createCipheriv,
  createDecipheriv,
  type DecipherGCM,
  getCipherInfo,
  hash,
} from 'node:crypto'
import { type LuaLibrary, results } from '../runtime/library.ts'
import type { LuaValue } from '../runtime/values.ts'
import { bytesOf, orFailure } from './crypto-calls.ts'

/** A key derivation is one call into JavaScript, which Lua's CPU limits cannot interrupt. */
const roundsMax = 100_000
/** A shorter tag of GCM is easy to forge. */
const tagBytesMin = 12

const internals = {
  /** The lengths of the key and the IV. */
  lengths: orFailure((name) => {
    const info = getCipherInfo(String(name))
    if (info === undefined) throw new Error(`invalid cipher type "${name}"`)
    return results(info.keyLength, info.ivLength ?? 0)
  }),
  encrypt: orFailure((name, key, iv, data, pads, associated) => {
    const cipher = createCipheriv(String(name), bytesOf(key, 'the key'), ivOf(name, iv)) as CipherGCM
    const encrypted = transform(cipher, data, pads, associated)
    return results(encrypted, isGcm(name) ? cipher.getAuthTag() : undefined)
  }),
  decrypt: orFailure((name, key, iv, data, pads, associated, tag) => {
    const cipher = createDecipheriv(
      String(name),
      bytesOf(key, 'the key'),
      ivOf(name, iv),
      optionsOf(name, tag),
    )
    if (isGcm(name)) (cipher as DecipherGCM).setAuthTag(bytesOf(tag, 'the tag'))
    return transform(cipher as DecipherGCM, data, pads, associated)
  }),
  /** OpenSSL's `EVP_BytesToKey`. */
  derive: orFailure((digest, password, salt, rounds, length) => {
    if (Number(rounds) > roundsMax) throw new Error(`more than ${roundsMax} rounds`)
    const secret = Buffer.concat([bytesOf(password, 'the key'), bytesOf(salt, 'the salt')])
    const blocks: Buffer[] = []
    while (Buffer.concat(blocks).length < Number(length)) {
      let block = hash(String(digest), Buffer.concat([...blocks.slice(-1), secret]), 'buffer')
      for (let round = 1; round < Number(rounds); round++) block = hash(String(digest), block, 'buffer')
      blocks.push(block)
    }
    return Buffer.concat(blocks)
  }),
}

const aes: LuaLibrary<unknown> = {
  name: 'resty.aes',
  kind: 'module',
  names: ['cipher', 'hash', 'new', ':decrypt', ':encrypt'],
  internals,
  source: String.raw`
local M, host = ...
local aes_mt = { __index = M }

M.hash = { md5 = "md5", sha1 = "sha1", sha224 = "sha224", sha256 = "sha256", sha384 = "sha384", sha512 = "sha512" }

function M.cipher(size, mode)
  size, mode = size or 128, mode or "cbc"
  local name = "aes-" .. size .. "-" .. mode:gsub("^cfb128$", "cfb")
  return host.lengths(name) and { size = size, cipher = mode, method = name } or nil
end

function M.new(_, key, salt, cipher, hash, rounds, iv_length, pads)
  cipher, hash = cipher or M.cipher(), hash or M.hash.md5
  local key_length, usual_iv_length = host.lengths(cipher.method)
  local iv
  if type(hash) == "table" then
    if not hash.iv then return nil, "iv is needed" end
    if #hash.iv > key_length then return nil, "bad iv length" end
    key = hash.method and hash.method(key) or key
    if #key ~= key_length then return nil, "bad key length" end
    iv = hash.iv
  else
    if salt and #salt ~= 8 then return nil, "salt must be 8 characters or nil" end
    local derived, err = host.derive(hash, key, salt or "", rounds or 1, key_length + usual_iv_length)
    if not derived then return nil, err end
    key, iv = derived:sub(1, key_length), derived:sub(key_length + 1, key_length + usual_iv_length)
  end
  -- The original keeps the IV in a buffer of zeros, of which the cipher reads as much as it needs.
  if cipher.cipher ~= "gcm" then iv_length = usual_iv_length end
  iv_length = iv_length or (type(hash) == "table" and #iv or key_length)
  iv = (iv .. ("\0"):rep(iv_length)):sub(1, iv_length)
  return setmetatable({ name = cipher.method, key = key, iv = iv, pads = pads ~= false and pads ~= 0 }, aes_mt)
end

function M:encrypt(text, associated)
  local encrypted, tag = host.encrypt(self.name, self.key, self.iv, text, self.pads, associated)
  if not encrypted then return nil, tag end
  return tag and { encrypted, tag } or encrypted
end

function M:decrypt(encrypted, tag, associated)
  return host.decrypt(self.name, self.key, self.iv, encrypted, self.pads, associated, tag)
end
`,
}

const opensslCipher: LuaLibrary<unknown> = {
  name: 'resty.openssl.cipher',
  kind: 'module',
  names: ['new', ':decrypt', ':encrypt', ':get_aead_tag'],
  internals,
  source: `
local M, host = ...
local cipher_mt = { __index = M }

function M.new(name)
  local key_size, iv_size = host.lengths(name)
  if not key_size then return nil, iv_size end
  return setmetatable({ name = name:lower(), key_size = key_size, iv_size = iv_size }, cipher_mt)
end

function M:encrypt(key, iv, text, no_padding, associated)
  local encrypted, tag = host.encrypt(self.name, key, iv, text, not no_padding, associated)
  if not encrypted then return nil, tag end
  self.tag = tag
  return encrypted
end

function M:decrypt(key, iv, encrypted, no_padding, associated, tag)
  return host.decrypt(self.name, key, iv, encrypted, not no_padding, associated, tag)
end

function M:get_aead_tag(size)
  if not self.tag then return nil, "there is no tag" end
  return self.tag:sub(1, size)
end
`,
}

export const cipherModules = [aes, opensslCipher]

function isGcm(name: LuaValue): boolean {
  return String(name).endsWith('-gcm')
}

function ivOf(name: LuaValue, iv: LuaValue): Buffer | null {
  return getCipherInfo(String(name))?.ivLength ? bytesOf(iv, 'the IV') : null
}

function optionsOf(name: LuaValue, tag: LuaValue): object {
  return isGcm(name) ? { authTagLength: Math.max(bytesOf(tag, 'the tag').length, tagBytesMin) } : {}
}

function transform(
  cipher: CipherGCM | DecipherGCM,
  data: LuaValue,
  pads: LuaValue,
  associated: LuaValue,
): Buffer {
  cipher.setAutoPadding(pads === true)
  if (associated) cipher.setAAD(bytesOf(associated, 'the associated data'))
  return Buffer.concat([cipher.update(bytesOf(data, 'the data')), cipher.final()])
}
