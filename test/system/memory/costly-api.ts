// An OpenAPI document of a given size, and the bodies that cost its operations the most. Real documents are
// cheaper, because descriptions and responses make up most of their text.
import type { Json, JsonObject } from '../../../src/base/json.ts'

export interface CostlyCall {
  /** Also the name of its schema. */
  readonly operation: string
  readonly body: string
  readonly status: number
}

const ref = (name: string) => ({ $ref: `#/components/schemas/${name}` })
const listOf = (items: JsonObject) => ({ type: 'array', items })
const times = <T>(count: number, itemOf: (index: number) => T) =>
  Array.from({ length: count }, (_, index) => itemOf(index))
const nameOf = (index: number) => `k${index.toString(36)}`
const modelsPerOperation = 4

const costlySchemas: Readonly<Record<string, JsonObject>> = {
  any: {},
  tree: { anyOf: [{ type: 'integer' }, listOf(ref('tree'))] },
  recursive: { oneOf: ['a', 'b'].map((name) => ({ properties: { next: ref('recursive'), [name]: {} } })) },
  branches: listOf({ anyOf: times(500, (index) => ({ required: [nameOf(index)] })) }),
  unique: { uniqueItems: true },
  closed: { additionalProperties: { type: 'integer' }, propertyNames: { pattern: '^k' } },
  decimals: listOf({ multipleOf: 0.01 }),
  word: { pattern: '^[a-z]+$' },
  backtracking: { pattern: '^(a+)+$' },
  ambiguous: { pattern: '(?:a|aa|.){200}b' },
}

/** @param sizeOf  returns the length of the document's text */
export function costlyDocument(lengthMax: number, sizeOf: (document: JsonObject) => number): JsonObject {
  const [small, large] = [sizeOf(documentWith(100)), sizeOf(documentWith(200))]
  let models = Math.floor(100 + (100 * (lengthMax - small)) / (large - small))
  while (sizeOf(documentWith(models)) > lengthMax) models = Math.floor(models * 0.995)
  return documentWith(models)
}

/** The operation `everything` reaches all models. */
function documentWith(models: number): JsonObject {
  const schemas = {
    ...costlySchemas,
    everything: ref('m0'),
    ...Object.fromEntries(times(models, (index) => [`m${index}`, modelOf(index, models)])),
  }
  const posting = (name: string) => ({
    post: { requestBody: { content: { 'application/json': { schema: ref(name) } } } },
  })
  const parameters = [{ in: 'path', name: 'id', required: true, schema: { type: 'integer' } }]
  const paths = [
    ...[...Object.keys(costlySchemas), 'everything'].map((name) => [`/${name}`, posting(name)]),
    ...times(Math.floor(models / modelsPerOperation), (index) => [
      `/m${index}/{id}`,
      { parameters, ...posting(`m${index}`) },
    ]),
  ]
  return { openapi: '3.0.3', paths: Object.fromEntries(paths), components: { schemas } }
}

function modelOf(index: number, models: number): JsonObject {
  const name = nameOf(index)
  return {
    type: 'object',
    required: ['id'],
    additionalProperties: false,
    properties: {
      id: { type: 'integer', minimum: 0, maximum: 1000 + index },
      [`${name}Name`]: { type: 'string', minLength: 1, maxLength: 100 + index },
      code: { type: 'string', pattern: `^${nameOf(index % 200)}-[0-9a-f]{8}$` },
      state: { type: 'string', enum: ['open', 'closed', name] },
      note: { type: 'string', nullable: true },
      tags: { ...listOf({ type: 'string' }), maxItems: 20 },
      address: { type: 'object', properties: { city: { type: 'string' }, [name]: { type: 'boolean' } } },
      first: ref(`m${(2 * index + 1) % models}`),
      others: listOf(ref(`m${(2 * index + 2) % models}`)),
    },
  }
}

/** A body can have 200,000 values and 64 levels. */
export function costlyCalls(): Record<string, CostlyCall> {
  const call = (operation: string, value: Json, status: number) => ({
    operation,
    body: JSON.stringify(value),
    status,
  })
  const nested = (levels: number, wrap: (inner: Json) => Json) =>
    times(levels, () => 0).reduce(wrap, 0 as Json)
  const members = Object.fromEntries(times(199_000, (index) => [nameOf(index), 0]))
  const list = (count: number, itemOf: (index: number) => Json) => times(count, itemOf)
  const models = list(49_000, () => ({ id: 1, state: 'open', note: null }))
  const deepLists = list(3000, () => nested(62, (inner) => [inner]))
  const shapes = list(99_000, (index) => ({ [nameOf(index)]: 0 }))
  const lastBranch = list(99_000, () => ({ [nameOf(499)]: 0 }))
  const decimals = list(199_000, () => 1e300)
  const emptyObjects = list(2_600_000, () => ({}))
  return {
    'many models': call('everything', { id: 1, others: models }, 200),
    'many deep lists': call('tree', deepLists, 200),
    'many members': call('any', members, 200),
    'many shapes': call('any', shapes, 200),
    'a long string': call('any', 'a'.repeat(8_000_000), 200),
    'a long word': call('word', 'a'.repeat(1_000_000), 200),
    'a backtracking pattern': call('backtracking', `${'a'.repeat(100_000)}!`, 400),
    'an ambiguous pattern': call('ambiguous', 'a'.repeat(8_000_000), 413),
    'a recursive oneOf': call(
      'recursive',
      nested(60, (next) => ({ next })),
      413,
    ),
    'the last of 500 branches': call('branches', lastBranch, 413),
    'unique objects': call('unique', shapes, 200),
    'unique large objects': call('unique', [members, 0], 413),
    'names of many members': call('closed', members, 413),
    'long decimals': call('decimals', decimals, 413),
    'too many values': call('any', emptyObjects, 413),
    'too many levels': { operation: 'any', body: '['.repeat(4e6) + ']'.repeat(4e6), status: 413 },
    'too many bytes': call('any', 'a'.repeat(20_000_000), 413),
  }
}
