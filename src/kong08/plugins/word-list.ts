import type { Json } from '../../base/json.ts'
import type { FieldVerdict } from '../../model/tables/define.ts'

/**
 * The `check` of a list of words: splits each element at whitespace, so that `read write` is two scopes (RFC
 * 6749, 3.3).
 */
export function splitAtWhitespace(value: Json): FieldVerdict {
  const words = (value as readonly string[]).flatMap((element) => element.split(/\s+/))
  return { value: words.filter((word) => word !== '') }
}
