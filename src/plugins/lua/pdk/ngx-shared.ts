// `ngx.shared`: dictionaries that all workers of a node share. Each is a group of one `SharedDictionary`, and
// none has to be declared.
import type { DictionaryEntry } from '../../../base/threads/shared-dictionary.ts'
import { type HostResult, type LuaLibrary, results } from '../runtime/library.ts'
import { type LuaValue, numberArgument } from '../runtime/values.ts'
import { formatNumber } from '../strings.ts'
import type { PdkContext, PdkFunction } from './context.ts'

type Stored = string | number | boolean
type Method = (context: PdkContext, key: string, ...args: LuaValue[]) => HostResult

const prefixOf = (dictionary: LuaValue) => `${dictionary}\0`

/** Creates an internal function that takes the name of the dictionary and a key. */
function withKey(method: Method): PdkFunction {
  return (context, dictionary, key, ...args) => {
    if (key === undefined) return results(undefined, 'nil key')
    const name = typeof key === 'number' ? formatNumber(key) : String(key)
    if (name === '') return results(undefined, 'empty key')
    if (name.length > 65_535) return results(undefined, 'key too long')
    return method(context, prefixOf(dictionary) + name, ...args)
  }
}

/** Returns why the value is not stored. */
type RejectionCheck = (exists: boolean, value: LuaValue) => string | false

function storing(rejectionOf: RejectionCheck, isSafe = false): PdkFunction {
  return withKey((context, key, value, seconds, flags) => {
    if (typeof value === 'object') return results(undefined, 'bad value type')
    const { dictionary } = context.thread
    const entry =
      value === undefined ? undefined : entryOf(value, Number(flags ?? 0), expiryOf(context, seconds))
    if (key.length + (entry?.value.length ?? 0) > dictionary.entryBytesMax)
      return results(false, 'no memory', false)
    let rejection: string | false = false
    const change = (before?: DictionaryEntry) => {
      rejection = rejectionOf(before !== undefined, value)
      return rejection ? before : entry
    }
    const { losses } = dictionary
    if (!isSafe) dictionary.update(key, change)
    else if (!dictionary.updateSafely(key, change)) rejection = 'no memory'
    return results(!rejection, rejection || undefined, !isSafe && dictionary.losses !== losses)
  })
}

const increment: Method = (context, key, step, first, seconds) => {
  const by = numberArgument(step, 2, 'incr')
  const start =
    first === undefined ? undefined : entryOf(numberArgument(first, 3, 'incr'), 0, expiryOf(context, seconds))
  const after = context.thread.dictionary.update(key, (entry = start) => {
    const [value, flags] = entry ? contentOf(entry) : []
    return entry && typeof value === 'number' ? entryOf(value + by, flags ?? 0, entry.expiresAt) : entry
  })
  if (!after) return results(undefined, 'not found')
  const [value] = contentOf(after)
  if (typeof value !== 'number') return results(undefined, 'not a number')
  return start ? results(value, undefined, false) : value
}

const set = storing(() => false)
const rejectionOfAdd: RejectionCheck = (exists, value) =>
  value === undefined ? 'attempt to add or replace nil values' : exists && 'exists'

const methods: Readonly<Record<string, PdkFunction>> = {
  get: withKey(({ thread }, key) => {
    const entry = thread.dictionary.get(key)
    const [value, flags] = entry ? contentOf(entry) : []
    return flags ? results(value, flags) : results(value)
  }),
  set,
  safe_set: storing(() => false, true),
  add: storing(rejectionOfAdd),
  safe_add: storing(rejectionOfAdd, true),
  replace: storing((exists) => !exists && 'not found'),
  delete: (context, dictionary, key) => set(context, dictionary, key),
  incr: withKey(increment),
  ttl: withKey(({ thread, clock }, key) => {
    const expiresAt = thread.dictionary.get(key)?.expiresAt
    if (expiresAt === undefined) return results(undefined, 'not found')
    return Number.isFinite(expiresAt) ? Math.round(expiresAt - clock.monotonic()) / 1000 : 0
  }),
  expire: withKey((context, key, seconds) => {
    // Only here does nginx accept a negative time, as "never".
    const expiresAt = expiryOf(context, Number(seconds) < 0 ? 0 : seconds)
    const entry = context.thread.dictionary.update(key, (before) => before && { ...before, expiresAt })
    return entry ? true : results(undefined, 'not found')
  }),
  get_keys: (context, dictionary, limit = 1024) =>
    keysOf(context, dictionary)
      .slice(0, Number(limit) || undefined)
      .map((key) => key.slice(prefixOf(dictionary).length)),
  flush_all(context, dictionary) {
    for (const key of keysOf(context, dictionary)) context.thread.dictionary.update(key, () => undefined)
  },
}

export const ngxShared: LuaLibrary<PdkContext> = {
  name: 'ngx',
  kind: 'global',
  internals: { ...methods, has_openidc: ({ modules }) => modules?.('resty.openidc') !== undefined },
  source: `local M, host = ...
local methods = {}
for _, name in ipairs({ ${Object.keys(methods).map((name) => `'${name}'`)} }) do
  methods[name] = function(self, ...) return host[name](self.name, ...) end
end
local dictionary, made = { __index = methods }, setmetatable({}, { __mode = 'v' })

-- lua-resty-openidc keeps its token validation results in these if they exist, which in Kong they do not by default.
-- A token that one route has accepted would then pass routes of other issuers, and outlast its revocation.
local holds_verdicts = { jwt_verification = true, introspection = true }

rawset(M, 'shared', setmetatable({}, {
  __index = function(_, name)
    if holds_verdicts[name] and host.has_openidc() then return nil end
    local found = made[name] or setmetatable({ name = name }, dictionary)
    if name ~= nil then made[name] = found end
    return found
  end,
}))`,
  names: ['shared'],
}

function keysOf({ thread }: PdkContext, dictionary: LuaValue): string[] {
  return thread.dictionary.keys().filter((key) => key.startsWith(prefixOf(dictionary)))
}

/**
 * nginx rejects a negative TTL, such as the remaining lifetime of an expired token. Here the entry expires
 * at once.
 */
function expiryOf({ clock }: PdkContext, seconds: LuaValue): number {
  const ms = numberArgument(seconds ?? 0, 3, 'exptime') * 1000
  return ms === 0 || Number.isNaN(ms) ? Number.POSITIVE_INFINITY : clock.monotonic() + ms
}

/** The text has the first letter of the type, the flags, a space and the value. */
function entryOf(value: Stored, flags: number, expiresAt: number): DictionaryEntry {
  return { value: `${(typeof value)[0]}${flags} ${value}`, expiresAt }
}

function contentOf({ value: text }: DictionaryEntry): [value: Stored, flags: number] {
  const space = text.indexOf(' ')
  const [flags, value] = [Number(text.slice(1, space)), text.slice(space + 1)]
  if (text.startsWith('s')) return [value, flags]
  return [text.startsWith('n') ? Number(value) : value === 'true', flags]
}
