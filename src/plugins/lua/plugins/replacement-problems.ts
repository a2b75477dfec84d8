// Detects where a Lua copy of a bundled Kong plugin behaves differently on Troop than its code suggests. The
// node and `troop plugin check` both report these problems.
import type { LuaFile, PluginSources } from './plugin-sources.ts'

export function findReplacementProblems(
  name: string,
  sources: PluginSources,
): { readonly file: LuaFile; readonly message: string }[] {
  const parser = name === 'jwt' ? sources.find('kong.plugins.jwt.jwt_parser', name) : undefined
  if (parser)
    return [
      { file: parser, message: 'Troop does not read jwt_parser.lua: it has its own module with this name' },
    ]
  const crypto = name === 'basic-auth' ? sources.find('kong.plugins.basic-auth.crypto', name) : undefined
  const message =
    "Kong's crypto.lua rejects every password that was set through Troop, which uses another hash"
  return crypto?.source.includes('sha1') ? [{ file: crypto, message }] : []
}
