// Shorthands for the tests of the schema compiler.
import type { Json, JsonObject } from '../../../../../../src/base/json.ts'
import {
  type Dialect,
  SchemaCompiler,
  type SchemaViolation,
  type Validate,
} from '../../../../../../src/plugins/kit/validation/schema/schema-compiler.ts'
import { StepBudget } from '../../../../../../src/plugins/kit/validation/schema/step-budget.ts'

export type Validator = (value: Json, steps?: number) => SchemaViolation | undefined

/** Compiles a schema that is its own document. */
export function compile(schema: Json, dialect: Dialect = 'draft202012', document = schema): Validator {
  const validate = compileNow(new SchemaCompiler(document, { dialect }), schema)
  return (value, steps = 1_000_000) => validate(value, new StepBudget(steps))
}

/** Compiles the component `Body` of an OpenAPI document. */
export function compileBody(schemas: JsonObject, dialect: Dialect = 'openapi30'): Validator {
  return compile(component('Body'), dialect, { components: { schemas } })
}

/** Returns the validator for `Body`, and what a write would list as unchecked. */
export function inspectBody(schemas: JsonObject, skipsUnsupportedPatterns = false, root: JsonObject = {}) {
  const options = { dialect: 'openapi31', skipsUnsupportedPatterns } as const
  const compiler = new SchemaCompiler({ components: { schemas }, ...root }, options)
  const check = compileNow(compiler, component('Body'))
  const validate: Validator = (value) => check(value, new StepBudget(1_000_000))
  const shorten = (texts: Iterable<string>) =>
    [...texts].map((text) => text.replace('#/components/schemas/', ''))
  return {
    validate,
    parts: shorten(compiler.unchecked.parts),
    patterns: shorten(compiler.unchecked.patterns),
  }
}

export function component(name: string): JsonObject {
  return { $ref: `#/components/schemas/${name}` }
}

/** Returns the location and the rule of the violation, or `valid`. */
export function violationOf(validate: Validator, value: Json): string {
  const found = validate(value)
  return found ? `${found.location} ${found.rule}`.trim() : 'valid'
}

export function times<T>(length: number, make: (index: number) => T): T[] {
  return Array.from({ length }, (_, index) => make(index))
}

export function nest(levels: number, core: Json, wrap: (inner: Json) => Json): Json {
  return times(levels, () => wrap).reduce((inner, next) => next(inner), core)
}

/** Like `compile`, but without pauses. */
export function compileNow(compiler: SchemaCompiler, schema: Json): Validate {
  const steps = compiler.steps(schema, '#')
  for (let step = steps.next(); ; step = steps.next()) if (step.done) return step.value
}
