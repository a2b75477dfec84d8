// The values of a plugin's schema.lua, and readers that say where one has the wrong type.
import type { Json } from '../../../base/json.ts'

/**
 * Calls a function of the schema.
 * @throws {LuaError}
 */
export type DeclaredFunction = (...args: readonly Json[]) => readonly (Json | undefined)[]

/** A value with its place in the schema, such as `config.port.between`. */
export class Declared {
  readonly value: unknown
  readonly path: string

  constructor(value: unknown, path: string) {
    this.value = value
    this.path = path
  }

  get isSet(): boolean {
    return this.value !== undefined
  }

  /** The member of a table, which may be unset. */
  at(name: string): Declared {
    const table = this.#table()
    const value = Object.hasOwn(table, name) ? table[name] : undefined
    return new Declared(value, this.path === '' ? name : `${this.path}.${name}`)
  }

  entries(): [name: string, value: Declared][] {
    return Object.keys(this.#table()).map((name) => [name, this.at(name)])
  }

  /** An unset value and an empty table are empty lists. */
  list(): Declared[] {
    if (Array.isArray(this.value)) return this.value.map((element) => new Declared(element, this.path))
    if (!this.isSet || this.entries().length === 0) return []
    throw this.fault('must be a list')
  }

  texts(): string[] {
    return this.list().map((element) => element.text())
  }

  text(): string {
    return this.#typed('string') as string
  }

  number(): number {
    return this.#typed('number') as number
  }

  boolean(): boolean {
    return this.#typed('boolean') as boolean
  }

  function(): DeclaredFunction {
    return this.#typed('function') as DeclaredFunction
  }

  json(): Json {
    return JSON.parse(JSON.stringify(this.value) ?? 'null')
  }

  fault(reason: string): TypeError {
    return new TypeError(`schema.lua: ${this.path || 'its result'} ${reason}`)
  }

  #typed(type: string): unknown {
    if (typeof this.value !== type) throw this.fault(`must be a ${type}`)
    return this.value
  }

  #table(): Readonly<Record<string, unknown>> {
    if (typeof this.value !== 'object' || this.value === null) throw this.fault('must be a table')
    return this.value as Record<string, unknown>
  }
}
