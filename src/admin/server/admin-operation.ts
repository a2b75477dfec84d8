// Route definitions, from which the router dispatches and `/openapi.json` is generated.

import type { RouterContext } from '@koa/router'
import type { ZodType } from 'zod'
import type { JsonObject } from '../../base/json.ts'
import type { Right } from '../../reports/users.ts'

/** JSON Schema 2020-12, as in OpenAPI 3.1. */
export type JsonSchema = JsonObject

/** Reports have a zod schema, which becomes JSON Schema when `/openapi.json` is first requested. */
export type Declaration = JsonSchema | ZodType

export interface AdminOperation {
  readonly method: 'get' | 'post' | 'put' | 'patch' | 'delete'
  /** Parameters have a colon: `/cache/:key`. */
  readonly path: string
  readonly summary: string
  /** Without the parameters that all routes share. */
  readonly parameters?: readonly Parameter[]
  /** A zod schema describes both JSON and forms. */
  readonly body?: Body | ZodType
  /** Overrides the default body limit of 10 MB. The handler must read the body with this limit. */
  readonly bodyBytesMax?: number
  /** By status, without the errors that all routes share. A string is the description of an error. */
  readonly responses: Readonly<Record<number, RouteResponse | string>>
  /** True if no token is needed. */
  readonly isOpen?: boolean
  /**
   * The permission that a caller needs. Default: `admin`, so that a new route is restricted unless it is
   * deliberately opened. With `read`, the handler must change nothing, and must mask all secrets if
   * `isReader`.
   */
  readonly right?: Right
  /**
   * True if the route only reads rows although it is not a GET. It can then be served from the node's local
   * copy during an outage.
   */
  readonly storesNothing?: boolean
  /** True if a plugin may not take over this route's path. */
  readonly isReserved?: boolean
  /** The name of the plugin that declares it; undefined for Troop's own. */
  readonly plugin?: string
  readonly handle: (ctx: RouterContext) => unknown
}

export interface Parameter {
  readonly in: 'path' | 'query' | 'header'
  readonly name: string
  readonly description: string
  readonly schema: Declaration
}

export interface Body {
  readonly json: JsonSchema
  /** Nested attributes have dotted names. */
  readonly form: JsonSchema
}

export interface RouteResponse {
  readonly description: string
  /** Described in openapi.ts. */
  readonly headers?: readonly ResponseHeader[]
  /** By media type; undefined without a body. */
  readonly content?: Readonly<Record<string, Declaration>>
}

export type ResponseHeader =
  | 'X-Request-ID'
  | 'X-Troop-Position'
  | 'X-Troop-Applied'
  | 'X-Troop-Lagging'
  | 'X-Troop-Warning'
  | 'ETag'

export const jsonType = 'application/json'

export function jsonResponse(
  description: string,
  schema: Declaration,
  headers: readonly ResponseHeader[] = [],
): RouteResponse {
  return { description, headers, content: { [jsonType]: schema } }
}

/** Refers to a schema of the document. */
export function schemaRef(schema: string): JsonSchema {
  return { $ref: `#/components/schemas/${schema}` }
}

export function pathParameter(name: string, description: string): Parameter {
  return { in: 'path', name, description, schema: { type: 'string' } }
}

export function queryParameter(name: string, description: string, schema: Declaration): Parameter {
  return { in: 'query', name, description, schema }
}

export function headerParameter(name: string, description: string, schema: Declaration = text): Parameter {
  return { in: 'header', name, description, schema }
}

export function objectOf(
  required: Readonly<Record<string, JsonSchema>>,
  optional: Readonly<Record<string, JsonSchema>> = {},
): JsonSchema {
  return { type: 'object', required: Object.keys(required), properties: { ...required, ...optional } }
}

export const text: JsonSchema = { type: 'string' }
export const count: JsonSchema = { type: 'integer', minimum: 0 }
export const booleanSchema: JsonSchema = { type: 'boolean' }
