// The lists of both transformers, as Kong's schema documents have them.
import { maskValues } from '../../entities/masks.ts'
import { Fault } from '../../gateway/fault.ts'
import { list, required, text } from '../../gateway/fields.ts'
import { LuaPattern } from '../../gateway/lua-pattern.ts'
import type { Format } from '../../gateway/schema.ts'
import { isFieldName } from '../header-field.ts'
import { faultOfHeader, isIgnored, pairOf } from './edits.ts'

const optional = { ...required, default: [] } as const
/** Values can be credentials for the upstream. */
const withValues = { ...optional, redact: maskValues } as const

const withColon = new LuaPattern('^[^:]+:.*$')

export const names = list(text(), optional)

export const headerNames = list(text({ format: (pair) => headerName(pairOf(pair)[0]) }), optional)

/** `name:value` for members of JSON objects. */
export const memberPairs = list(text({ match: withColon }), withValues)

/** `old:new` for members of JSON objects. */
export const memberRenames = list(text({ match: withColon }), optional)

/** `name:value`. @param check  of the value */
export function pairs(check?: Format) {
  const format: Format = (pair) =>
    pair.includes(':') ? check?.(pairOf(pair)[1]) : new Fault('plugin', `key '${pair}' has no value`)
  return list(text({ format }), withValues)
}

/** `name:value` for headers. @param check  of the value */
export function headerPairs(check?: Format) {
  const format: Format = (pair) => header(pair) ?? check?.(pairOf(pair)[1])
  return list(text({ match: withColon, format }), withValues)
}

/** `old:new` */
export const headerRenames = list(
  text({
    match: withColon,
    format(pair) {
      const [name, to] = pairOf(pair)
      return headerName(name) ?? header(`${to}:`)
    },
  }),
  optional,
)

/** @param pair  `name:value` */
function header(pair: string): Fault | undefined {
  const [name] = pairOf(pair)
  const fault = isIgnored(name) ? undefined : (headerName(name) ?? faultOfHeader(pair))
  return typeof fault === 'string' ? new Fault('plugin', fault) : fault
}

function headerName(name: string): Fault | undefined {
  return isFieldName(name) ? undefined : new Fault('plugin', `'${name}' is not a valid header`)
}
