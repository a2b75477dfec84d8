// Compiles JSON Schemas to functions whose work is counted in steps. ajv generates the code for types,
// limits, `required`, `properties` and `items`. The other keywords are plain functions in the files beside
// this one, since ajv cannot bound their work.
import { systemClock } from '../../../../base/clock.ts'
import { yieldToEventLoop } from '../../../../base/event-loop.ts'
import { isObject, type Json } from '../../../../base/json.ts'
import { arrayChecks, isTuple, unevaluatedItems } from './array-checks.ts'
import { attempt, type Check, type Compile, type SchemaViolation, sequence, violation } from './check.ts'
import { type AjvSchema, CodeGenerator, isPlainName, typeAndLimits, withSteps } from './code-generator.ts'
import { combinedChecks } from './combined-checks.ts'
import { StepsExceeded, UnsupportedSchema } from './errors.ts'
import type { Dialect } from './keywords.ts'
import { objectChecks, unevaluatedProperties } from './object-checks.ts'
import { namesAffecting, readOnlyNames, requiredNames } from './read-only.ts'
import { checkReferenceChains } from './reference-chains.ts'
import { SchemaDocument, SchemaNode } from './schema-node.ts'
import type { StepBudget } from './step-budget.ts'
import { valueChecks } from './value-checks.ts'

export type { Dialect, SchemaViolation }

/** @throws {StepsExceeded} */
export type Validate = (value: Json, steps: StepBudget) => SchemaViolation | undefined

export interface CompilerOptions {
  readonly dialect: Dialect
  /** Whether `minLength` and `maxLength` also limit arrays. */
  readonly arrayLengthCompat?: boolean
  /**
   * Finds the same errors, but leaves out ajv's code, which cannot fail and takes most of the time and
   * memory. The results must not be used on requests.
   */
  readonly isDryRun?: boolean
  /** Called before each pause. It can abort the compilation by throwing. */
  readonly onPause?: () => void
}

/** A schema that is compiled in a step of its own, after the one that refers to it. */
interface Target {
  readonly node: SchemaNode
  readonly readOnly: readonly string[]
  check?: Check
}

/** How many more subschemas fit into the function that ajv is about to generate. */
interface InlineBudget {
  schemas: number
}

/** ajv nests one block per subschema, and V8 does not optimize large functions. */
const schemasPerFunction = 100
/** A schema is compiled once per combination of read-only properties, and those can multiply. */
const targetsMax = 20_000
/** The subschemas beyond this number are left to later steps, so that a step takes a few milliseconds. */
const schemasPerStep = 100
const sliceMs = 10

const notAllowed = violation('false', 'must not be present')

export class SchemaCompiler {
  readonly #document: SchemaDocument
  readonly #arrayLengthCompat: boolean
  readonly #generator: CodeGenerator | undefined
  readonly #onPause: (() => void) | undefined
  readonly #compiled = new Map<string, Target>()
  /** Targets move to `#compiled` only if the whole call succeeds, since they may refer to each other. */
  readonly #pending = new Map<string, Target>()
  #queue: Target[] = []
  #schemasLeftInStep = 0
  #sliceEndMs = Number.NEGATIVE_INFINITY
  #idle: Promise<unknown> = Promise.resolve()

  /** @param document  the root that references resolve against: an OpenAPI document, or the schema itself */
  constructor(document: Json, options: CompilerOptions) {
    this.#document = new SchemaDocument(document, options.dialect)
    this.#arrayLengthCompat = options.arrayLengthCompat ?? false
    this.#generator = options.isDryRun ? undefined : new CodeGenerator()
    this.#onPause = options.onPause
  }

  /**
   * Compiles a schema, and the schemas that it can reach unless an earlier call compiled them. It pauses for
   * the thread's other work, and concurrent calls run one at a time.
   *
   * @param pointer  the location of the schema in the document, for errors
   * @throws {UnsupportedSchema}
   */
  compile(schema: Json, pointer: string): Promise<Validate> {
    const compiled = this.#idle.then(async () => {
      const steps = this.steps(schema, pointer)
      using _cleanup = steps
      for (;;) {
        await this.#pauseIfDue()
        const step = steps.next()
        if (step.done) return step.value
      }
    })
    this.#idle = compiled.catch(() => undefined)
    return compiled
  }

  /** Does the work of `compile` in short steps. Only one such generator may be unfinished. */
  *steps(schema: Json, pointer: string): Generator<void, Validate> {
    const root: Target = { node: new SchemaNode(this.#document, schema, pointer), readOnly: [] }
    this.#queue = [root]
    try {
      for (const target of this.#queue) {
        this.#schemasLeftInStep = schemasPerStep
        target.check = this.#check(target.node, target.readOnly)
        yield
      }
      for (const [key, target] of this.#pending) this.#compiled.set(key, target)
      return withStackLimit(root.check as Check)
    } catch (error) {
      throw error instanceof RangeError ? new UnsupportedSchema(pointer, 'is nested too deeply') : error
    } finally {
      this.#pending.clear()
      this.#queue = []
    }
  }

  async #pauseIfDue(): Promise<void> {
    if (systemClock.monotonic() < this.#sliceEndMs) return
    this.#onPause?.()
    await yieldToEventLoop()
    this.#sliceEndMs = systemClock.monotonic() + sliceMs
  }

  /** @param inherited  the properties that an enclosing schema for the same value declares as read-only */
  #check(node: SchemaNode, inherited: readonly string[] = []): Check {
    if (--this.#schemasLeftInStep < 0) return this.#defer({ node, readOnly: inherited })
    if (node.isFalse) return sequence([() => notAllowed])
    const { schema, checks } = this.#split(node, inherited, { schemas: schemasPerFunction })
    const generated = Object.keys(schema).length > 0 ? [this.#generator?.generate(schema)] : []
    const unevaluated = [unevaluatedProperties(node, this.#nested), unevaluatedItems(node, this.#nested)]
    const all = [...generated, ...checks, evaluatedMarker(node), ...unevaluated].filter((check) => !!check)
    const check = unevaluated.some(Boolean) ? withOwnEvaluated(sequence(all)) : sequence(all)
    if (!node.keywords.nullable) return check
    return (value, steps, evaluated) => (value === null ? acceptNull(steps) : check(value, steps, evaluated))
  }

  readonly #nested: Compile = (node) => this.#check(node)

  /** Divides the keywords of a schema into those for ajv and the rest. */
  #split(
    node: SchemaNode,
    inherited: readonly string[],
    budget: InlineBudget,
  ): { schema: AjvSchema; checks: Check[] } {
    const readOnly = readOnlyNames(node, inherited)
    const schema = typeAndLimits(node, this.#arrayLengthCompat)
    const required = requiredNames(node, readOnly)
    if (required.length > 0) schema.required = required

    const inlined: Record<string, AjvSchema> = {}
    const named: [string, SchemaNode][] = []
    for (const [name, property] of node.entries('properties')) {
      if (budget.schemas > 0 && isPlainName(name)) inlined[name] = this.#inline(property, budget)
      else named.push([name, property])
    }
    if (Object.keys(inlined).length > 0) schema.properties = inlined
    const items = isTuple(node) ? undefined : node.child('items')
    if (items) schema.items = this.#inline(items, budget)

    const checks = [
      this.#reference(node, readOnly),
      ...valueChecks(node),
      ...objectChecks(node, named, this.#nested),
      ...arrayChecks(node, this.#nested),
      ...combinedChecks(node, (part) => this.#check(part, readOnly), this.#nested),
    ]
    return { schema, checks: checks.filter((check) => !!check) }
  }

  /** Returns a subschema as a part of its parent's function. */
  #inline(node: SchemaNode, budget: InlineBudget): AjvSchema {
    const { nullable, unevaluatedItems, unevaluatedProperties } = node.keywords
    const needsOwnCheck =
      node.isFalse || nullable || (unevaluatedItems ?? unevaluatedProperties) !== undefined
    if (--budget.schemas < 0 || needsOwnCheck) return { check: this.#check(node) }
    this.#schemasLeftInStep--
    const { schema, checks } = this.#split(node, [], budget)
    if (checks.length > 0) schema.check = checks.length === 1 ? (checks[0] as Check) : sequence(checks)
    return withSteps(schema)
  }

  #reference(from: SchemaNode, inherited: readonly string[]): Check | undefined {
    const node = from.target()
    if (!node) return undefined
    checkReferenceChains(node)
    const readOnly = namesAffecting(node, inherited)
    const key = JSON.stringify([node.pointer, readOnly])
    const known = this.#compiled.get(key) ?? this.#pending.get(key)
    if (known) return checkOf(known)
    const target = { node, readOnly }
    this.#pending.set(key, target)
    if (this.#pending.size > targetsMax) {
      throw new UnsupportedSchema(from.pointer, `more than ${targetsMax} schemas are referenced`)
    }
    return this.#defer(target)
  }

  #defer(target: Target): Check {
    this.#queue.push(target)
    return checkOf(target)
  }
}

function checkOf(target: Target): Check {
  return (value, steps, evaluated) => (target.check as Check)(value, steps, evaluated)
}

/** Returns a check that records what `properties` and a plain `items` cover, which ajv does not report. */
function evaluatedMarker(node: SchemaNode): Check | undefined {
  const names = Object.keys(node.keywords.properties ?? {})
  const coversItems = node.keywords.items !== undefined && !isTuple(node)
  if (node.document.draft < 2019 || (names.length === 0 && !coversItems)) return undefined
  return (value, steps, evaluated) => {
    if (!evaluated) return undefined
    const keys = isObject(value) ? names : Array.isArray(value) && coversItems ? [...value.keys()] : []
    steps.spend(keys.length / 2)
    for (const key of keys) evaluated.add(key)
    return undefined
  }
}

/** `unevaluatedProperties` and `unevaluatedItems` see only what their own schema has evaluated. */
function withOwnEvaluated(check: Check): Check {
  return (value, steps, evaluated) => attempt(check, value, steps, evaluated ?? new Set())
}

function acceptNull(steps: StepBudget): undefined {
  steps.spend(1 / 4)
}

/**
 * A long chain of references at every level of a deep value can fill the stack before the step budget is
 * exhausted.
 */
function withStackLimit(check: Check): Validate {
  return (value, steps) => {
    try {
      return check(value, steps)
    } catch (error) {
      throw error instanceof RangeError
        ? new StepsExceeded('shorten the chains of $ref in the schema')
        : error
    }
  }
}
