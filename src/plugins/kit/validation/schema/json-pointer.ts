// JSON pointers (RFC 6901), and references that consist of one.
import type { Json } from '../../../../base/json.ts'
import { UnsupportedSchema } from './errors.ts'

/**
 * Returns the part of `document` that a reference such as `#/components/schemas/Pet` points to.
 *
 * @param pointer  the location of the reference, for errors
 * @throws {UnsupportedSchema} for a remote or broken reference
 */
export function resolveReference(document: Json, ref: string, pointer: string): Json {
  const target = referenceKeys(ref, pointer).reduce<Json | undefined>(childAt, document)
  if (target === undefined) throw new UnsupportedSchema(pointer, `$ref "${ref}" points to nothing`)
  return target
}

/** @throws {UnsupportedSchema} unless the reference is `#` followed by a JSON pointer */
export function referenceKeys(ref: string, pointer: string): string[] {
  if (!ref.startsWith('#')) {
    throw new UnsupportedSchema(pointer, `$ref "${ref}" is remote; bundle its target into the document`)
  }
  const [anchor, ...keys] = percentDecode(ref.slice(1)).split('/')
  if (anchor !== '') {
    throw new UnsupportedSchema(pointer, `$ref "${ref}" refers to an anchor; use a JSON pointer instead`)
  }
  return keys.map((key) => key.replaceAll('~1', '/').replaceAll('~0', '~'))
}

export function childPointer(pointer: string, ...keys: (string | number)[]): string {
  const escaped = keys.map((key) => `/${String(key).replaceAll('~', '~0').replaceAll('/', '~1')}`)
  return pointer + escaped.join('')
}

/** Returns an array item or an own property. */
export function childAt(parent: Json | undefined, key: string): Json | undefined {
  if (typeof parent !== 'object' || parent === null) return undefined
  return Object.prototype.propertyIsEnumerable.call(parent, key) ? Reflect.get(parent, key) : undefined
}

/** Authors often leave a percent sign in a name unescaped, so invalid encoding is taken literally. */
function percentDecode(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
