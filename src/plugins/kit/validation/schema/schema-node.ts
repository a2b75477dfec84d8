// A schema at its location in a document, with accessors for its subschemas and for the target of its `$ref`.
import { isObject, type Json, type JsonObject } from '../../../../base/json.ts'
import { once } from '../../../../base/packages.ts'
import type { Check } from './check.ts'
import { UnsupportedSchema } from './errors.ts'
import { childAt, childPointer, referenceKeys, resolveReference } from './json-pointer.ts'
import {
  type Dialect,
  drafts,
  isOtherDialect,
  type Keyword,
  type Keywords,
  readKeywords,
} from './keywords.ts'
import { PatternMatchers } from './pattern-matchers.ts'
import { UncheckedKeywords } from './unchecked-keywords.ts'

/** Compiling is recursive. Real schemas nest about 20 levels between references. */
const nestingMax = 128

/** Compiles a subschema. */
export type Compile = (node: SchemaNode) => Check

export interface SchemaOptions {
  readonly dialect: Dialect
  /** Whether `minLength` and `maxLength` also limit arrays. */
  readonly arrayLengthCompat?: boolean
  /** Whether a pattern that cannot be run is left unchecked, instead of failing the compilation. */
  readonly skipsUnsupportedPatterns?: boolean
}

export class SchemaDocument {
  readonly options: SchemaOptions
  readonly draft: number
  readonly isOpenApi: boolean
  readonly patterns: PatternMatchers
  readonly unchecked = new UncheckedKeywords()
  /** The rules that compiled schemas have but do not apply, for the warning of a write. */
  readonly uncheckedParts = new Set<string>()
  readonly #root: Json
  readonly #targets = new Map<string, SchemaNode>()

  constructor(root: Json, options: SchemaOptions) {
    this.#root = root
    this.options = options
    this.draft = drafts[options.dialect]
    this.isOpenApi = options.dialect.startsWith('openapi')
    this.patterns = new PatternMatchers(options.skipsUnsupportedPatterns)
    if (this.isOpenApi) this.checkDialect(childAt(root, 'jsonSchemaDialect'), '#/jsonSchemaDialect')
  }

  /** Returns the names in every `properties` and `required` of the document. */
  readonly declaredNames = once(() => {
    const names = new Set<unknown>()
    const parts = new Set([this.#root])
    for (const part of parts) {
      if (!part || typeof part !== 'object') continue
      const { properties, required } = part as JsonObject
      if (isObject(properties)) for (const name of Object.keys(properties)) names.add(name)
      if (Array.isArray(required)) for (const name of required) names.add(name)
      for (const inner of Object.values(part)) if (typeof inner === 'object') parts.add(inner)
    }
    return names
  })

  /** All schemas of a document are read in one draft, whatever they declare. */
  checkDialect(metaSchemaUri: Json | undefined, pointer: string): void {
    if (metaSchemaUri !== undefined && isOtherDialect(metaSchemaUri, this.draft))
      this.uncheckedParts.add(`keywords that the dialect at ${pointer} has and draft ${this.draft} lacks`)
  }

  /** Returns the same node for all references to one location. */
  resolve(ref: string, from: string): SchemaNode {
    const known = this.#targets.get(ref)
    if (known && !ref.includes('%')) return known
    const local = this.#withoutRootId(ref)
    const keys = referenceKeys(local, from)
    const pointer = childPointer('#', ...keys)
    const target =
      this.#targets.get(pointer) ??
      new SchemaNode(this, resolveReference(this.#root, local, from), pointer, 0, this.#nestedIdAlong(keys))
    this.#targets.set(pointer, target)
    return target
  }

  /** Reports whether the schema has an `$id` that changes the meaning of the references inside it. */
  hasNestedId(schema: Json | undefined): boolean {
    if (schema === this.#root || (this.draft <= 7 && childAt(schema, '$ref') !== undefined)) return false
    return this.#idOf(schema) !== ''
  }

  #nestedIdAlong(keys: readonly string[]): boolean {
    let part: Json | undefined = this.#root
    for (const key of keys) {
      if (this.hasNestedId(part)) return true
      part = childAt(part, key)
    }
    return false
  }

  /** A reference may address its own document by the `$id` of the root. */
  #withoutRootId(ref: string): string {
    if (ref.startsWith('#')) return ref
    const [address = '', fragment = ''] = ref.split('#')
    const rootUrl = URL.parse(this.#idOf(this.#root), 'schema://document/')?.href
    return rootUrl && URL.parse(address, rootUrl)?.href === rootUrl ? `#${fragment}` : ref
  }

  #idOf(schema: Json | undefined): string {
    if (this.draft < 2020 && this.isOpenApi) return ''
    const id = childAt(schema, this.draft === 4 ? 'id' : '$id')
    return typeof id === 'string' ? id.replace(/#.*/s, '') : ''
  }
}

export class SchemaNode {
  readonly document: SchemaDocument
  readonly pointer: string
  /** The schema as written, including annotations. Empty for a boolean schema. */
  readonly source: JsonObject
  readonly keywords: Keywords
  readonly isFalse: boolean
  readonly #depth: number
  readonly #inNestedId: boolean

  /** @throws {UnsupportedSchema} */
  constructor(document: SchemaDocument, schema: Json, pointer: string, depth = 0, inNestedId = false) {
    if (!isObject(schema) && typeof schema !== 'boolean') {
      throw new UnsupportedSchema(pointer, 'must be a schema, which is an object or a boolean')
    }
    if (depth > nestingMax)
      throw new UnsupportedSchema(pointer, `is nested more than ${nestingMax} levels deep`)
    this.document = document
    this.pointer = pointer
    this.source = isObject(schema) ? schema : {}
    this.keywords = readKeywords(this.source, document.draft, pointer)
    this.isFalse = schema === false
    this.#depth = depth
    this.#inNestedId = inNestedId || document.hasNestedId(schema)
  }

  /** Returns the target of `$ref`. */
  target(): SchemaNode | undefined {
    const { $ref } = this.keywords
    if ($ref === undefined) return undefined
    if (this.#inNestedId) {
      throw new UnsupportedSchema(this.pointer, '$ref inside a schema with its own $id is not supported')
    }
    return this.document.resolve($ref, this.pointer)
  }

  /** Returns the schema that is the value of `keyword`, or its entry under `key`. */
  child(keyword: Keyword, key?: string): SchemaNode | undefined {
    const value = this.keywords[keyword]
    const schema = key === undefined ? value : childAt(value, key)
    if (schema === undefined) return undefined
    const pointer =
      key === undefined ? `${this.pointer}/${keyword}` : childPointer(this.pointer, keyword, key)
    return new SchemaNode(this.document, schema, pointer, this.#depth + 1, this.#inNestedId)
  }

  /** Returns the schemas in an array or object, with their keys. */
  entries(keyword: Keyword): [string, SchemaNode][] {
    return Object.entries(this.keywords[keyword] ?? {})
      .filter(([, entry]) => keyword !== 'dependencies' || !Array.isArray(entry))
      .map(([key]) => [key, this.child(keyword, key) as SchemaNode])
  }

  children(keyword: Keyword): SchemaNode[] {
    return this.entries(keyword).map(([, child]) => child)
  }

  /** Returns this schema and those that it includes through `$ref` and these keywords, at any depth. */
  included(...keywords: Keyword[]): SchemaNode[] {
    const nodes = new Set<SchemaNode>([this])
    for (const node of nodes) {
      nodes.add(node.target() ?? node)
      for (const child of keywords.flatMap((keyword) => node.children(keyword))) nodes.add(child)
    }
    return [...nodes]
  }
}
