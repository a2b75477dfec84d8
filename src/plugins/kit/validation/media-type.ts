// Parses media types (RFC 9110, 8.3.1). The parser is strict, because a service may find a different type in
// a value such as `text/plain, application/json`.
import { isJsonType } from '../editing/json-type.ts'

export interface MediaType {
  /** The type and subtype in lower case. */
  readonly essence: string
  /** In lower case. */
  readonly charset: string | undefined
  /** In lower case, without quotes. */
  readonly parameters: readonly (readonly [name: string, value: string])[]
}

const token = "[\\w!#$%&'*+.^`|~-]+"
const essencePattern = new RegExp(`^[ \\t]*(${token}/${token})[ \\t]*`)
/** Mail clients leave boundaries with `/` or `=` unquoted, so an unquoted value is more than a token. */
const parameterPattern = new RegExp(
  String.raw`;[ \t]*(?:(${token})=(?:"((?:[^"\\]|\\.)*)"|([^\s;,"]+))[ \t]*)?`,
  'gy',
)

/** Returns undefined for a malformed value, or one with several charsets. */
export function parseMediaType(text: string): MediaType | undefined {
  const [start = '', essence] = essencePattern.exec(text.toLowerCase()) ?? []
  if (essence === undefined) return undefined
  if (start.length === text.length) return { essence, charset: undefined, parameters: [] }
  const rest = text.toLowerCase().slice(start.length)
  const matches = [...rest.matchAll(parameterPattern)]
  const parameters = matches.flatMap(([, name, quoted, plain = '']) =>
    name ? [[name, quoted?.replace(/\\(.)/gs, '$1') ?? plain] as const] : [],
  )
  const charsets = parameters.filter(([name]) => name.startsWith('charset'))
  if (matches.map(([source]) => source).join('') !== rest || charsets.length > 1) return undefined
  return { essence, charset: charsets[0]?.[1], parameters }
}

/** Returns the media ranges that include a type, starting with the most specific. */
export function rangesOf({ essence }: MediaType): string[] {
  const type = essence.slice(0, essence.indexOf('/'))
  const bySuffix = essence.endsWith('+json') && isJson(essence) ? [`${type}/*+json`] : []
  return [essence, ...bySuffix, `${type}/*`, '*/*']
}

/** ASP.NET reads `text/json` too, and its documents declare it beside `application/*+json`. */
export function isJson(essence: string): boolean {
  return isJsonType(essence) || essence === 'text/json'
}

/** True for JSON, and for a range that includes it. */
export function includesJson(essence: string): boolean {
  return isJson(essence) || essence === 'application/*' || essence === '*/*'
}
