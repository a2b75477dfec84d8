// Finds headers by configured names. nginx lets the name `x_user` match the header `X-User`, and
// configurations for Kong rely on that. The reverse does not hold here: a client's `x_user` would pass a
// proxy that removes `X-User`.
import type { PluginHeaders } from '../api/request.ts'

/** Returns the spelling under which `headers` have the name, or else the name itself. */
export function spellingIn(headers: Pick<PluginHeaders, 'all'>, name: string): string {
  if (!name.includes('_')) return name
  return spellingsOf(name).find((spelling) => headers.all(spelling).length > 0) ?? name
}

/** Returns the headers that a configured name matches, with the preferred one first. */
export function spellingsOf(name: string): string[] {
  return name.includes('_') ? [name, name.replaceAll('_', '-')] : [name]
}
