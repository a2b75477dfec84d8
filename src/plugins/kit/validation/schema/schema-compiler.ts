// Compiles JSON Schemas to functions whose work is counted in steps.
import { systemClock } from '../../../../base/clock.ts'
import { yieldToEventLoop } from '../../../../base/event-loop.ts'
import type { Json } from '../../../../base/json.ts'
import { arrayChecks, unevaluatedItems } from './array-checks.ts'
import { basicCheck } from './basic-check.ts'
import { attempt, type Check, type SchemaViolation, sequence, violation } from './check.ts'
import { combinedChecks } from './combined-checks.ts'
import { checkDiscriminatorUse } from './discriminator.ts'
import { StepsExceeded, UnsupportedSchema } from './errors.ts'
import type { Dialect } from './keywords.ts'
import { objectChecks, unevaluatedProperties } from './object-checks.ts'
import { namesAffecting, readOnlyNames, requiredNames } from './read-only.ts'
import { checkReferenceChains } from './reference-chains.ts'
import { type Compile, SchemaDocument, SchemaNode, type SchemaOptions } from './schema-node.ts'
import type { StepBudget } from './step-budget.ts'
import { valueChecks } from './value-checks.ts'

export type { Dialect, SchemaViolation }

/** @throws {StepsExceeded} */
export type Validate = (value: Json, steps: StepBudget) => SchemaViolation | undefined

export interface CompilerOptions extends SchemaOptions {
  /** Called before each pause. It can abort the compilation by throwing. */
  readonly onPause?: () => void
}

/** The discriminators, dialects and patterns that are not checked, with their JSON pointers. */
export interface Unchecked {
  readonly parts: Iterable<string>
  readonly patterns: Iterable<string>
}

/** A schema that is compiled in a step of its own, after the one that refers to it. */
interface Target {
  readonly node: SchemaNode
  readonly readOnly: readonly string[]
  check?: Check
}

/** A schema is compiled once per combination of read-only properties, and those can multiply. */
const targetsMax = 20_000
/** The subschemas beyond this number are left to later steps, so that a step takes a few milliseconds. */
const schemasPerStep = 100
const sliceMs = 10

const notAllowed = violation('false', 'must not be present')

export class SchemaCompiler {
  readonly #document: SchemaDocument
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
    this.#document = new SchemaDocument(document, options)
    this.#onPause = options.onPause
  }

  get unchecked(): Unchecked {
    return { parts: this.#document.uncheckedParts, patterns: this.#document.patterns.skipped }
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
    const { $schema, nullable } = node.keywords
    if ($schema) node.document.checkDialect($schema, `${node.pointer}/$schema`)
    checkDiscriminatorUse(node)
    const readOnly = readOnlyNames(node, inherited)
    const unevaluated = [unevaluatedProperties(node, this.#nested), unevaluatedItems(node, this.#nested)]
    const others = [
      this.#reference(node, readOnly),
      ...valueChecks(node),
      ...objectChecks(node, this.#nested),
      ...arrayChecks(node, this.#nested),
      ...combinedChecks(node, (part) => this.#check(part, readOnly), this.#nested),
      ...unevaluated,
    ].filter((check) => !!check)
    const rest = others.length > 1 ? sequence(others) : others[0]
    const basic = basicCheck(node, requiredNames(node, readOnly), this.#nested, rest)
    const check = unevaluated.some(Boolean) ? withOwnEvaluated(basic) : basic
    return nullable ? orNull(check) : check
  }

  readonly #nested: Compile = (node) => this.#check(node)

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

/** `unevaluatedProperties` and `unevaluatedItems` see only what their own schema has evaluated. */
function withOwnEvaluated(check: Check): Check {
  return (value, steps, evaluated) => attempt(check, value, steps, evaluated ?? new Set())
}

function orNull(check: Check): Check {
  return (value, steps, evaluated) =>
    value === null ? void steps.spend(1 / 4) : check(value, steps, evaluated)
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
