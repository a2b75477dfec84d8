// The ways in which a copy of a Kong plugin does not do what its code says. The node and
// `troop plugin check` both report them.
import type { LuaFile, PluginSources } from './plugin-sources.ts'

export function findReplacementFaults(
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
