// An object of an OpenAPI document with its location. Reading a member of the wrong type throws, so that no
// part of a malformed document is skipped.
import { isObject, type Json, type JsonObject } from '../../../base/json.ts'
import { UnsupportedSchema } from '../../kit/validation/schema/errors.ts'
import { childAt, childPointer, resolveReference } from '../../kit/validation/schema/json-pointer.ts'

const referencesMax = 20

export class DocumentNode {
  readonly document: JsonObject
  readonly value: JsonObject
  readonly pointer: string
  /** The target of `$ref` as it is written. */
  readonly #target: JsonObject

  /**
   * Follows `$ref`. Its sibling members apply where the target lacks them, as for a path item.
   * @throws {UnsupportedSchema}
   */
  constructor(document: JsonObject, raw: Json = document, pointer = '#') {
    this.document = document
    this.pointer = pointer
    let value = this.#asObject(raw)
    this.#target = value
    for (let count = 0; value.$ref !== undefined; count++) {
      const { $ref, ...siblings } = value
      if (typeof $ref !== 'string') throw this.error('$ref must be a string')
      if (count === referencesMax) throw this.error('$ref is circular')
      const target = resolveReference(document, $ref, this.pointer)
      this.pointer = $ref
      this.#target = this.#asObject(target)
      value = { ...siblings, ...this.#target }
    }
    this.value = value
  }

  /**
   * Only a path item combines `$ref` with its own members. They are still used if the target lacks the
   * `essential` member, since it could not be read without them.
   */
  withoutSiblings(essential: string): DocumentNode {
    if (this.value === this.#target || this.#target[essential] === undefined) return this
    return new DocumentNode(this.document, this.#target, this.pointer)
  }

  /** Returns undefined for a member that is missing or null. */
  child(key: string): DocumentNode | undefined {
    const value = childAt(this.value, key) ?? undefined
    return value === undefined ? undefined : new DocumentNode(this.document, value, this.pointerTo(key))
  }

  /** Returns the members of the map at `key`. In YAML, an empty member is null. */
  entries(key: string, isWanted: (name: string) => boolean = () => true): [string, DocumentNode][] {
    const map = this.child(key)
    return Object.entries(map?.value ?? {})
      .filter(([name]) => isWanted(name))
      .map(([name, value]) => [name, new DocumentNode(this.document, value ?? {}, map?.pointerTo(name))])
  }

  items(key: string): DocumentNode[] {
    const list = this.value[key] ?? []
    if (!Array.isArray(list)) throw this.error(`${key} must be an array`)
    return list.map((item, index) => new DocumentNode(this.document, item, this.pointerTo(key, index)))
  }

  flag(key: string): boolean | undefined {
    const value = this.value[key] ?? undefined
    if (value === undefined || typeof value === 'boolean') return value
    throw this.error(`${key} must be true or false`)
  }

  pointerTo(...keys: (string | number)[]): string {
    return childPointer(this.pointer, ...keys)
  }

  error(reason: string): UnsupportedSchema {
    return new UnsupportedSchema(this.pointer, reason)
  }

  #asObject(value: Json): JsonObject {
    if (!isObject(value)) throw this.error('must be an object')
    return value
  }
}
