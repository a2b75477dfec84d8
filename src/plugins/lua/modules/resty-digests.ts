// Digests, MACs and random bytes, as lua-resty-string and lua-resty-openssl offer them.
import { createHash, createHmac, getFips } from 'node:crypto'
import type { LuaLibrary } from '../runtime/library.ts'
import { badArgument, type LuaValue, numberArgument, stringArgument } from '../runtime/values.ts'
import { bytesOf, orFailure } from './crypto-calls.ts'
import type { ModuleContext } from './module-context.ts'

/** Keys and nonces are far shorter, and the bytes are allocated outside Lua's bounded memory. */
const randomBytesMax = 65_536

export function randomBytesOf({ host }: ModuleContext, length: LuaValue): Buffer {
  const count = Math.trunc(numberArgument(length, 1, 'bytes'))
  if (!(count >= 0 && count <= randomBytesMax))
    throw badArgument(1, 'bytes', `0 to ${randomBytesMax} expected`)
  return Buffer.from(host.random.hex(count), 'hex')
}

const internals = {
  digest: orFailure((algorithm, key, data) => {
    const name = String(algorithm)
    const digest = key === undefined ? createHash(name) : createHmac(name, bytesOf(key, 'the key'))
    return digest.update(bytesOf(data, 'the data')).digest()
  }),
}

/**
 * An object collects its input, and computes at the end. So it has no part outside Lua that would have to be
 * freed.
 */
const digestClass = `
local M, host = ...
local digest_mt = { __index = M }

local function new_digest(algorithm, key)
  local ok, err = host.digest(algorithm, key, "")
  if not ok then return nil, err end
  return setmetatable({ algorithm = algorithm, key = key, parts = {} }, digest_mt)
end

function M:update(...)
  for _, part in ipairs { ... } do self.parts[#self.parts + 1] = part end
  return true
end

function M:final(last)
  self:update(last)
  return host.digest(self.algorithm, self.key, table.concat(self.parts))
end

function M:reset()
  self.parts = {}
  return true
end
`

function digestModule(name: string, constructorSource: string): LuaLibrary<unknown> {
  const names = ['new', ':final', ':reset', ':update']
  return { name, kind: 'module', names, internals, source: digestClass + constructorSource }
}

export const digestModules: readonly LuaLibrary<ModuleContext>[] = [
  {
    name: 'resty.string',
    kind: 'module',
    functions: {
      to_hex: (_, text) => bytesOf(text, 'the argument of to_hex').toString('hex'),
      atoi: (_, text) => Number.parseInt(stringArgument(text, 1, 'atoi'), 10) || 0,
    },
  },
  { name: 'resty.random', kind: 'module', functions: { bytes: randomBytesOf } },
  {
    name: 'resty.openssl',
    kind: 'module',
    replaceable: true,
    functions: { get_fips_mode: () => getFips() === 1 },
  },
  {
    name: 'resty.hmac',
    kind: 'module',
    replaceable: true,
    names: ['ALGOS', ':new', ':final', ':reset', ':update'],
    source: new URL('./resty-hmac.lua', import.meta.url),
  },
  { name: 'resty.openssl.rand', kind: 'module', functions: { bytes: randomBytesOf } },
  ...['md5', 'sha1', 'sha224', 'sha256', 'sha384', 'sha512'].map((algorithm) =>
    digestModule(`resty.${algorithm}`, `function M.new() return new_digest("${algorithm}") end`),
  ),
  digestModule(
    'resty.openssl.digest',
    'function M.new(algorithm) return new_digest(algorithm or "sha1") end',
  ),
  digestModule(
    'resty.openssl.hmac',
    'function M.new(key, algorithm) return new_digest(algorithm or "sha1", key or false) end',
  ),
  digestModule(
    'resty.openssl.mac',
    `function M.new(key, kind, _, algorithm)
  if tostring(kind):upper() ~= "HMAC" then return nil, "only HMAC is available in Troop" end
  return new_digest(algorithm, key or false)
end`,
  ),
]
