// The module `kong.tools.mime_type`.
import { type LuaLibrary, results } from '../runtime/library.ts'
import { stringArgument } from '../runtime/values.ts'

const token = "[\\w!#$%&'*+.^`|~-]+"
const parameter = `;[ \\t]*(${token})=(${token}|"(?:[^"\\\\]|\\\\.)*")[ \\t]*`
const mediaType = new RegExp(`^(${token})/(${token})[ \\t]*((?:${parameter})*)$`)

export const mimeType: LuaLibrary<unknown> = {
  name: 'kong.tools.mime_type',
  kind: 'module',
  names: ['includes'],
  functions: {
    parse_mime_type(_, value) {
      const text = stringArgument(value, 1, 'parse_mime_type')
      const [, type, subtype, rest = ''] = mediaType.exec(text === '*' ? '*/*' : text) ?? []
      if (!type || !subtype) return undefined
      const pairs = [...rest.matchAll(new RegExp(parameter, 'g'))].map(
        ([, name = '', given = '']) => [name.toLowerCase(), given.replace(/^"(.*)"$/, '$1')] as const,
      )
      return results(type.toLowerCase(), subtype.toLowerCase(), new Map(pairs))
    },
  },
  source: `
local M = ...

function M.includes(range, other)
  if type(range) ~= "table" then error("this must be a table") end
  if type(other) ~= "table" then error("other must be a table") end
  if range.type == "*" then return true end
  if range.type ~= other.type then return false end
  -- application/json includes application/problem+json.
  return range.subtype == "*" or range.subtype == other.subtype or range.subtype == other.subtype:match("%+([^+]*)$")
end
`,
}
