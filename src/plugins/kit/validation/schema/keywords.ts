// The keywords that affect validation: which JSON Schema dialects have them, and what their values must look
// like.
import { isObject, type Json, type JsonObject } from '../../../../base/json.ts'
import { UnsupportedSchema } from './errors.ts'
import { childPointer } from './json-pointer.ts'

/** The JSON Schema draft that each dialect is based on. */
export const drafts = {
  draft4: 4,
  draft6: 6,
  draft7: 7,
  draft201909: 2019,
  draft202012: 2020,
  // OpenAPI 3.0 lacks keywords such as `const`, but authors who use them expect them to work.
  openapi30: 7,
  openapi31: 2020,
}

export type Dialect = keyof typeof drafts

export const typeNames = {
  boolean: 'a boolean',
  integer: 'an integer',
  number: 'a number',
  string: 'a string',
  array: 'an array',
  object: 'an object',
  null: 'null',
}

const knownMetaSchema =
  /^https?:\/\/(json-schema\.org\/(draft-0[467]\/|draft\/(2019-09|2020-12)\/)?schema#?$|spec\.openapis\.org\/oas\/3)/

interface Shape<T> {
  readonly problem: string
  readonly fits: (value: Json) => value is Json & T
}

const number = shape<number>('must be a number', Number.isFinite)
const count = shape<number>('must be an integer, 0 or greater', (n) => Number.isInteger(n) && Number(n) >= 0)
const divisor = shape<number>('must be a number greater than 0', (n) => number.fits(n) && n > 0)
const flag = shape<boolean>('must be a boolean', (value) => typeof value === 'boolean')
/** Draft 4 has a boolean and later drafts a number. Real documents mix them up, and both are unambiguous. */
const exclusive = shape<number | boolean>(
  'must be a number or a boolean',
  (n) => number.fits(n) || flag.fits(n),
)
const text = shape<string>('must be a string', (value) => typeof value === 'string')
const list = shape<readonly Json[]>('must be an array', Array.isArray)
const branches = shape<readonly Json[]>(
  'must be a non-empty array',
  (all) => list.fits(all) && all.length > 0,
)
const names = shape<string[]>('must be an array of strings', (all) => list.fits(all) && all.every(text.fits))
const map = shape<JsonObject>('must be an object', isObject)
const nameLists = shape<Record<string, string[]>>(
  'must be an object with arrays of strings',
  (value) => isObject(value) && Object.values(value).every(names.fits),
)
const dependencies = shape<JsonObject>(
  'must be an object with schemas or arrays of strings',
  (value) => isObject(value) && Object.values(value).every((entry) => !list.fits(entry) || names.fits(entry)),
)
const types = shape<string | string[]>(`must be one or more of ${Object.keys(typeNames).join(', ')}`, isType)
const metaSchema = shape<string>(
  'is an unknown meta-schema',
  (uri) => text.fits(uri) && knownMetaSchema.test(uri),
)
const unsupported = shape<never>('is not supported; use $ref instead', () => false)
const anything = shape<Json>('', () => true)
/** A subschema is checked when it becomes a `SchemaNode`. */
const schema = anything

/** For each keyword: its shape, and the first and last draft that have it. */
const table = {
  $schema: [metaSchema],
  $ref: [text],
  $recursiveRef: [unsupported, 2019, 2019],
  $dynamicRef: [unsupported, 2020],
  nullable: [flag],
  type: [types],
  enum: [list],
  const: [anything, 6],
  minimum: [number],
  maximum: [number],
  exclusiveMinimum: [exclusive],
  exclusiveMaximum: [exclusive],
  multipleOf: [divisor],
  minLength: [count],
  maxLength: [count],
  pattern: [text],
  format: [anything],
  contentEncoding: [anything, 7],
  contentMediaType: [anything, 7],
  minItems: [count],
  maxItems: [count],
  uniqueItems: [flag],
  prefixItems: [list, 2020],
  items: [schema],
  additionalItems: [schema, 4, 2019],
  contains: [schema, 6],
  minContains: [count, 2019],
  maxContains: [count, 2019],
  unevaluatedItems: [schema, 2019],
  minProperties: [count],
  maxProperties: [count],
  required: [names],
  properties: [map],
  patternProperties: [map],
  additionalProperties: [schema],
  propertyNames: [schema, 6],
  dependencies: [dependencies, 4, 7],
  dependentRequired: [nameLists, 2019],
  dependentSchemas: [map, 2019],
  unevaluatedProperties: [schema, 2019],
  allOf: [branches],
  anyOf: [branches],
  oneOf: [branches],
  not: [schema],
  if: [schema, 7],
  // biome-ignore lint/suspicious/noThenProperty: JSON Schema has a keyword with this name.
  then: [schema, 7],
  else: [schema, 7],
} satisfies Record<string, [Shape<unknown>, number?, number?]>

export type Keyword = keyof typeof table
export type Keywords = { readonly [K in Keyword]?: (typeof table)[K][0] extends Shape<infer T> ? T : never }

/**
 * Returns the keywords of a schema that are in effect in this draft.
 *
 * @throws {UnsupportedSchema} if one of them has the wrong shape
 */
export function readKeywords(source: JsonObject, draft: number, pointer: string): Keywords {
  const onlyReference = draft <= 7 && source.$ref !== undefined
  const keywords: Record<string, Json> = {}
  for (const [name, value] of Object.entries(source)) {
    if (!Object.hasOwn(table, name)) continue
    if (onlyReference && name !== '$ref' && name !== 'nullable') continue
    const [{ fits, problem }, first = draft, last = draft] = table[name as Keyword]
    if (draft < first || draft > last) continue
    if (!fits(value)) throw new UnsupportedSchema(childPointer(pointer, name), problem)
    keywords[name] = value
  }
  return keywords
}

/** True if a declared dialect may have keywords that `draft` lacks. Drafts 4 to 7 only added keywords. */
export function isOtherDialect(metaSchemaUri: Json, draft: number): boolean {
  if (!metaSchema.fits(metaSchemaUri)) return true
  const declared = Number(/json-schema\.org\/draft[-/](\d+)/.exec(metaSchemaUri)?.[1] ?? draft)
  return draft <= 7 ? declared > draft : declared !== draft
}

function shape<T>(problem: string, fits: (value: Json) => boolean): Shape<T> {
  return { problem, fits: fits as Shape<T>['fits'] }
}

function isType(value: Json): boolean {
  const all = list.fits(value) ? value : [value]
  return all.length > 0 && all.every((name) => text.fits(name) && Object.hasOwn(typeNames, name))
}
