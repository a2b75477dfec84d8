// Has ajv generate code for the keywords that make up most of every schema. Nothing else reaches ajv.
import { _, Ajv, type ErrorObject, type KeywordDefinition } from 'ajv'
import { memoize } from '../../../../base/memoize.ts'
import { type Check, nestedViolation, quote, type SchemaViolation, violation } from './check.ts'
import { typeNames } from './keywords.ts'
import type { SchemaNode } from './schema-node.ts'

/** Keywords as in 2020-12, and two of Troop's own. */
export interface AjvSchema {
  type?: string[]
  minimum?: number
  maximum?: number
  exclusiveMinimum?: number
  exclusiveMaximum?: number
  minLength?: number
  maxLength?: number
  minItems?: number
  maxItems?: number
  required?: readonly string[]
  properties?: Record<string, AjvSchema>
  items?: AjvSchema
  /** The cost that is charged to the step budget before the other keywords run. */
  steps?: number
  /** Runs after the other keywords have passed. */
  check?: Check
}

const lookupsPerStep = 10
const charsPerStep = 20

const rules: Record<string, (params: ErrorObject['params']) => string> = {
  type: ({ type }) => typeRule(type),
  minimum: ({ limit }) => `must be at least ${limit}`,
  maximum: ({ limit }) => `must be at most ${limit}`,
  exclusiveMinimum: ({ limit }) => `must be greater than ${limit}`,
  exclusiveMaximum: ({ limit }) => `must be less than ${limit}`,
  minLength: ({ limit }) => `must have at least ${counted(limit, 'character')}`,
  maxLength: ({ limit }) => `must have at most ${counted(limit, 'character')}`,
  minItems: ({ limit }) => `must have at least ${counted(limit, 'item')}`,
  maxItems: ({ limit }) => `must have at most ${counted(limit, 'item')}`,
  required: ({ missingProperty }) => `must have the property ${quote(missingProperty)}`,
}

/** Unions fail on the type of most branches, so the text is built only once. */
const typeRule = memoize(
  (types: (keyof typeof typeNames)[]) => `must be ${types.map((type) => typeNames[type]).join(' or ')}`,
)

/** In generated code, `this` is the step budget. */
const stepsKeyword: KeywordDefinition = {
  keyword: 'steps',
  code({ gen, data, schema, parentSchema }) {
    gen.code(_`this.spend(${schema})`)
    if (parentSchema.minLength === undefined && parentSchema.maxLength === undefined) return
    gen.if(_`typeof ${data} === "string"`, _`this.spend(${data}.length / ${charsPerStep})`)
  },
}

const checkKeyword: KeywordDefinition = {
  keyword: 'check',
  post: true,
  error: { message: '', params: ({ params }) => _`{found: ${params.found}}` },
  code(context) {
    const { gen, data, schemaValue } = context
    const found = gen.const('found', _`${schemaValue}(${data}, this)`)
    context.setParams({ found })
    context.fail(found)
  },
}

/**
 * Replaces ajv's version, which reads each property before it checks whether the object has it. Reading an
 * absent property is ten times slower if a client sends objects of many different shapes.
 */
const propertiesKeyword: KeywordDefinition = {
  keyword: 'properties',
  type: 'object',
  code(context) {
    const { gen, data, schema } = context
    for (const name of Object.keys(schema)) {
      // A violation returns from the generated function, so nothing needs to read `valid`.
      gen.if(_`Object.hasOwn(${data}, ${name})`, () => {
        context.subschema({ keyword: 'properties', schemaProp: name, dataProp: name }, gen.name('valid'))
      })
    }
  },
}

export class CodeGenerator {
  /** Documents repeat small schemas such as `{ "type": "string" }` thousands of times. */
  readonly #leaves = new Map<string, Check>()
  readonly #ajv = new Ajv({
    strict: false,
    logger: false,
    meta: false,
    validateSchema: false,
    messages: false,
    ownProperties: true,
    passContext: true,
    // Without a loop, ajv overlooks a missing property whose name is empty.
    loopRequired: 1,
    code: { optimize: false },
    keywords: [stepsKeyword, checkKeyword],
  })
    .removeKeyword('properties')
    .addKeyword(propertiesKeyword)

  generate(schema: AjvSchema): Check {
    if (schema.properties || schema.items) return this.#compile(schema)
    const key = JSON.stringify(schema)
    const check = this.#leaves.get(key) ?? this.#compile(schema)
    this.#leaves.set(key, check)
    return check
  }

  #compile(schema: AjvSchema): Check {
    const validate = this.#ajv.compile(withSteps(schema))
    return (value, steps) => {
      if (validate.call(steps, value)) return undefined
      const error = validate.errors?.[0] as ErrorObject
      // Errors that hundreds of functions keep would survive minor collections, and fill the old generation.
      validate.errors = null
      steps.spend((error.keyword === 'type' ? 1 : 16) + error.instancePath.length / 2)
      return toViolation(error)
    }
  }
}

/** Returns the type and the limits of a schema, in the spelling of 2020-12. */
export function typeAndLimits({ keywords }: SchemaNode, lengthLimitsArrays: boolean): AjvSchema {
  const { type, minimum, maximum, minLength, maxLength, minItems, maxItems } = keywords
  const schema = {
    type: type && [...new Set([type].flat())],
    minimum: keywords.exclusiveMinimum === true ? undefined : minimum,
    maximum: keywords.exclusiveMaximum === true ? undefined : maximum,
    exclusiveMinimum: exclusiveLimit(keywords.exclusiveMinimum, minimum),
    exclusiveMaximum: exclusiveLimit(keywords.exclusiveMaximum, maximum),
    minLength,
    maxLength,
    minItems: lengthLimitsArrays && minLength !== undefined ? Math.max(minLength, minItems ?? 0) : minItems,
    maxItems:
      lengthLimitsArrays && maxLength !== undefined ? Math.min(maxLength, maxItems ?? Infinity) : maxItems,
  }
  return Object.fromEntries(Object.entries(schema).filter(([, value]) => value !== undefined))
}

/**
 * `__proto__` is special in `AjvSchema`, and ajv's paths do not distinguish a numeric name from an array
 * index.
 */
export function isPlainName(name: string): boolean {
  return name !== '__proto__' && !/^\d+$/.test(name)
}

export function withSteps(schema: AjvSchema): AjvSchema {
  const lookups = Object.keys(schema.properties ?? {}).length + 3 * (schema.required?.length ?? 0)
  return { ...schema, steps: 1 / 2 + lookups / lookupsPerStep }
}

function exclusiveLimit(exclusive: number | boolean | undefined, limit: number | undefined) {
  if (typeof exclusive === 'number') return exclusive
  return exclusive ? limit : undefined
}

function toViolation({ keyword, params, instancePath }: ErrorObject): SchemaViolation {
  const found = params.found ?? violation(keyword, rules[keyword]?.(params) ?? 'must be valid')
  if (instancePath === '') return found
  return nestedViolation(instancePath, found, instancePath.replace(/\/\d+(?=\/|$)/g, '/*'))
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}
