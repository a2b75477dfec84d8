// Typed access to the values in a plugin's schema.lua. A type error reports the path of the value.
import type { Json } from '../../../base/json.ts'

/**
 * Calls a function of the schema.
 * @throws {LuaError}
 */
export type SchemaFunction = (...args: readonly Json[]) => readonly (Json | undefined)[]

/** A value with its path in the schema, such as `config.port.between`. */
export class SchemaValue {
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
  at(name: string): SchemaValue {
    const table = this.#table()
    const value = Object.hasOwn(table, name) ? table[name] : undefined
    return new SchemaValue(value, this.path === '' ? name : `${this.path}.${name}`)
  }

  entries(): [name: string, value: SchemaValue][] {
    return Object.keys(this.#table()).map((name) => [name, this.at(name)])
  }

  /** An unset value and an empty table are empty lists. */
  list(): SchemaValue[] {
    if (Array.isArray(this.value)) return this.value.map((element) => new SchemaValue(element, this.path))
    if (!this.isSet || this.entries().length === 0) return []
    throw this.error('must be a list')
  }

  strings(): string[] {
    return this.list().map((element) => element.string())
  }

  string(): string {
    return this.#typed('string') as string
  }

  number(): number {
    return this.#typed('number') as number
  }

  boolean(): boolean {
    return this.#typed('boolean') as boolean
  }

  function(): SchemaFunction {
    return this.#typed('function') as SchemaFunction
  }

  json(): Json {
    return JSON.parse(JSON.stringify(this.value) ?? 'null')
  }

  error(reason: string): TypeError {
    return new TypeError(`schema.lua: ${this.path || 'its result'} ${reason}`)
  }

  #typed(type: string): unknown {
    if (typeof this.value !== type) throw this.error(`must be a ${type}`)
    return this.value
  }

  #table(): Readonly<Record<string, unknown>> {
    if (typeof this.value !== 'object' || this.value === null) throw this.error('must be a table')
    return this.value as Record<string, unknown>
  }
}
