// Validates responses against `/openapi.json`. It is stricter than a client: it rejects undeclared members.
import { Ajv2020, type ValidateFunction } from 'ajv/dist/2020.js'
import formats from 'ajv-formats'
import { isObject, type Json, type JsonObject, mapObject } from '../../../src/base/json.ts'

type Content = { readonly content?: { readonly 'application/json'?: { readonly schema: JsonObject } } }
type Operation = { readonly requestBody?: Content; readonly responses: Record<string, Content> }
export type Paths = Readonly<Record<string, Readonly<Record<string, Operation>>>>

export class ReportChecker {
  readonly #ajv = new Ajv2020({ strict: false, allErrors: true, code: { optimize: false } })
  /** The keys are like `GET /cluster 200` and `POST /explain body`. */
  readonly #schemas = new Map<string, JsonObject>()
  readonly #unasked = new Set<string>()
  /** Objects with the same members count as one declaration, in whichever reports they appear. */
  readonly #unseen = new Map<string, string>()

  constructor(paths: Paths) {
    formats.default(this.#ajv)
    this.#ajv.addKeyword({
      keyword: 'member',
      validate: (key: string) => {
        this.#unseen.delete(key)
        return true
      },
    })
    for (const [path, operations] of Object.entries(paths))
      for (const [method, operation] of Object.entries(operations))
        this.#add(`${method.toUpperCase()} ${path}`, operation)
  }

  /** The operations that declare a report, and of which no response was checked. */
  get unasked(): string[] {
    return [...this.#unasked]
  }

  /** The names of the declared members that no response had. */
  get unseen(): string[] {
    return [...new Set(this.#unseen.values())]
  }

  /** @param part  the status of a response, or `body` for the request */
  findFaults(operation: string, part: number | 'body', value: Json): string[] {
    const schema = this.#schemas.get(`${operation} ${part}`)
    if (!schema) return [`${operation} declares no members for ${part}`]
    if (part !== 'body') this.#unasked.delete(operation)
    const validate: ValidateFunction = this.#ajv.compile(schema)
    validate(value)
    return (validate.errors ?? []).map(({ instancePath, message, params }) =>
      params.additionalProperty
        ? `${instancePath}/${params.additionalProperty} is not declared`
        : `${instancePath} ${message}`,
    )
  }

  #add(operation: string, { requestBody, responses }: Operation): void {
    const body = requestBody?.content?.['application/json']?.schema
    if (body) this.#schemas.set(`${operation} body`, body)
    for (const [status, { content }] of Object.entries(responses)) {
      const schema = content?.['application/json']?.schema ?? {}
      // Entities and errors are references, and are not reports.
      if (!JSON.stringify(schema).includes('"properties"')) continue
      this.#schemas.set(`${operation} ${status}`, this.#close(schema) as JsonObject)
      this.#unasked.add(operation)
    }
  }

  /** Forbids further members in each object, and marks the declared members. */
  #close(schema: Json): Json {
    if (Array.isArray(schema)) return schema.map((part) => this.#close(part))
    if (!isObject(schema)) return schema
    const closed = mapObject(schema, (part) => this.#close(part))
    if (!isObject(closed.properties)) return closed
    const names = Object.keys(closed.properties)
    const properties = mapObject(closed.properties, (declared, name) => {
      const member = `${name} of ${names}`
      this.#unseen.set(member, name)
      return { ...(declared as JsonObject), member }
    })
    return { additionalProperties: false, ...closed, properties }
  }
}
