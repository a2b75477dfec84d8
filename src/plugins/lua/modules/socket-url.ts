// The module `socket.url` of LuaSocket. It only works on strings, and opens no socket.
import { type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { bytesPerMatch, countOf } from '../../../base/parsing/text-cost.ts'
import { type LuaLibrary, results } from '../runtime/library.ts'
import { stringArgument } from '../runtime/values.ts'
import { TextBuilder } from '../text-builder.ts'
import type { ModuleContext } from './module-context.ts'

const parts =
  /^(?:(?<scheme>[a-z\d][a-z\d+.-]*):)?(?:\/\/(?<authority>[^/?#]*))?(?<path>[^;?#]+)?(?:;(?<params>[^?#]*))?(?:\?(?<query>[^#]*))?(?:#(?<fragment>.*))?$/is
const authorityParts = /^(?:(?<userinfo>[^@]*)@)?(?<host>.*?)(?::(?<port>[^:\]]*))?$/s

export const socketUrl: LuaLibrary<ModuleContext> = {
  name: 'socket.url',
  kind: 'module',
  names: ['build', 'parse'],
  functions: {
    escape: ({ host }, text) => escapeBytes(stringArgument(text, 1, 'escape'), host.memory),
    unescape: ({ host }, text) => unescapeBytes(stringArgument(text, 1, 'unescape'), host.memory),
  },
  internals: {
    parse: (_, url) => (url ? parseUrl(stringArgument(url, 1, 'parse')) : results(undefined, 'invalid url')),
  },
  source: `
local M, host = ...

function M.parse(url, defaults)
  local parsed, err = host.parse(url)
  if not parsed then return nil, err end
  for name, value in pairs(defaults or {}) do parsed[name] = parsed[name] or value end
  return parsed
end

local function marked(mark, part) return part and mark .. part or "" end

local function authority_of(url)
  if not url.host then return url.authority end
  local login = url.user and url.user .. marked(":", url.password) or url.userinfo
  local name = url.host:find(":", 1, true) and "[" .. url.host .. "]" or url.host
  return (login and login .. "@" or "") .. name .. marked(":", url.port)
end

function M.build(url)
  return (url.scheme and url.scheme .. ":" or "") .. marked("//", authority_of(url)) .. (url.path or "")
    .. marked(";", url.params) .. marked("?", url.query) .. marked("#", url.fragment)
end
`,
}

function parseUrl(url: string): Record<string, string | undefined> {
  const found = { ...parts.exec(url)?.groups }
  const { userinfo, host, port } = authorityParts.exec(found.authority ?? '')?.groups ?? {}
  const colon = userinfo?.lastIndexOf(':') ?? -1
  const login =
    colon < 0 ? { user: userinfo } : { user: userinfo?.slice(0, colon), password: userinfo?.slice(colon + 1) }
  return { ...found, ...login, userinfo, port, host: host?.replace(/^\[(.+)\]$/, '$1') || undefined }
}

function escapeBytes(bytes: string, memory: ParseMemory): string {
  const escapeByte = (byte: string) => `%${byte.charCodeAt(0).toString(16).padStart(2, '0')}`
  return new TextBuilder(memory).addReplaced(bytes, /\W/g, escapeByte).toString()
}

function unescapeBytes(bytes: string, memory: ParseMemory): string {
  using _reservation = reserveToParse(memory, bytes, () => countOf(bytes, '%') * bytesPerMatch)
  return bytes.replace(/%[\da-f]{2}/gi, unescape)
}
