import type { PluginRequest } from '../../api/request.ts'

/** Returns the tokens that the fields of a request header have after `Bearer`. */
export function bearerTokens({ headers }: PluginRequest, name = 'Authorization'): string[] {
  return headers.all(name).flatMap((value) => {
    // On long tokens, one pattern for all is slower than the rest of the plugin.
    const scheme = /^bearer +/i.exec(value)?.[0]
    const token = scheme && value.slice(scheme.length)
    return token && !blanks.some((blank) => token.includes(blank)) ? token : []
  })
}

/** White space in field values (RFC 9110, 5.5), and the no-break space of Latin-1. */
const blanks = [' ', '\t', '\xa0']
