// Generates the OpenAPI document from the routes and the field tables of entities and plugins.

import { z } from 'zod'
import type { JsonObject } from '../../base/json.ts'
import {
  type AdminOperation,
  type Body,
  count,
  type Declaration,
  headerParameter,
  type JsonSchema,
  jsonResponse,
  jsonType,
  type Parameter,
  type ResponseHeader,
  type RouteResponse,
  schemaRef,
  text,
} from './admin-operation.ts'
import { send } from './reply.ts'

export interface ApiDescription {
  /** Troop's version. */
  readonly version: string
  /** True if requests need a token. */
  readonly isGuarded: boolean
  readonly description: string
  /** Returns the shared schemas, by the names under which routes refer to them. Called once. */
  readonly schemas: () => Readonly<Record<string, JsonSchema>>
}

/** Adds `/openapi.json`, which describes all routes, itself included. */
export function withSpecification(
  routes: readonly AdminOperation[],
  described: ApiDescription,
): readonly AdminOperation[] {
  let document: JsonObject | undefined
  const ownRoute: AdminOperation = {
    method: 'get',
    path: '/openapi.json',
    summary: 'Returns this specification',
    right: 'read',
    responses: { 200: jsonResponse('An OpenAPI document', { type: 'object' }) },
    handle(ctx) {
      document ??= specification(all, described)
      send(ctx, 200, document)
    },
  }
  const all = [...routes, ownRoute]
  return all
}

function specification(routes: readonly AdminOperation[], described: ApiDescription): JsonObject {
  const paths = Map.groupBy(routes, ({ path }) => path.replaceAll(/:(\w+)/g, '{$1}'))
  return {
    openapi: '3.1.0',
    info: { title: 'Troop Admin API', version: described.version, description: described.description },
    servers: [{ url: '/' }],
    ...(described.isGuarded && { security: [{ token: [] }] }),
    paths: Object.fromEntries(
      [...paths].map(([path, routes]) => [
        path,
        Object.fromEntries(routes.map((route) => [route.method, operation(route, described)])),
      ]),
    ),
    components: {
      schemas: { Error: errorSchema, ...described.schemas() },
      parameters: Object.fromEntries(
        commonParameters.map((parameter) => [parameter.name, parameterObject(parameter)]),
      ),
      headers: Object.fromEntries(
        Object.entries(responseHeaders).map(([name, { schema, description }]) => [
          name,
          { description: description, schema },
        ]),
      ),
      responses: Object.fromEntries(
        Object.entries(commonErrors).map(([status, description]) => [
          `status-${status}`,
          responseObject(description),
        ]),
      ),
      ...(described.isGuarded && { securitySchemes: { token: { type: 'http', scheme: 'bearer' } } }),
    },
  }
}

const errorSchema: JsonSchema = {
  type: 'object',
  description:
    "Validation errors, keyed by the attribute's dotted path; `message` is used for errors that do not concern an attribute",
  minProperties: 1,
  additionalProperties: { anyOf: [text, { type: 'array', items: text }] },
}

const waitHeader = headerParameter(
  'X-Troop-Wait',
  'how long to wait for other nodes: `all`, `none` or milliseconds; never longer than `cluster.ack_timeout`',
  { type: 'string', default: 'all', pattern: '^(all|none|[0-9]+)$' },
)
const commonParameters: readonly Parameter[] = [
  headerParameter('X-Request-ID', 'included in the response and in the log; generated if not sent', {
    type: 'string',
    pattern: '^[\\w.:-]{1,128}$',
  }),
  waitHeader,
]

const responseHeaders: Readonly<Record<ResponseHeader, { schema: JsonSchema; description: string }>> = {
  'X-Request-ID': { schema: text, description: 'the ID sent with the request, or a generated one' },
  'X-Troop-Position': { schema: count, description: 'the position of the change in the log' },
  'X-Troop-Applied': {
    schema: { type: 'string', pattern: '^\\d+/\\d+$' },
    description: 'how many of the registered nodes have applied the change: `2/3`',
  },
  'X-Troop-Lagging': {
    schema: text,
    description:
      'the nodes that have not applied the change, with failed nodes last; absent if all have. ' +
      'Above 2,000 characters, the list ends with a count of the rest',
  },
  'X-Troop-Warning': {
    schema: text,
    description:
      'a value was accepted, but is unlikely to work as intended; up to ten, or fewer if the headers ' +
      'would approach 4 KB',
  },
  ETag: { schema: text, description: 'identifies the returned representation of the entity' },
}

/** Errors that every request, or every request with a body, may get. */
const commonErrors: Readonly<Record<number, string>> = {
  401: 'The token is missing or invalid',
  403: 'The Host does not match this Admin API, or the request comes from a page on another origin',
  413: 'The body is larger than 10 MB, or 40 MB for configuration files',
  415: 'The Content-Type of the body is missing or not supported',
  500: "An internal error; see the node's log",
}

function operation(route: AdminOperation, { isGuarded: requiresToken }: ApiDescription): JsonObject {
  const { method, path, summary, parameters = [], body, responses, isOpen = false } = route
  const own = Object.entries(responses).map(([status, response]) => [status, responseObject(response)])
  const writes = method !== 'get' && Object.values(responses).some(isWriteResponse)
  const needsType = method !== 'get' && method !== 'delete'
  const others = [
    ...(requiresToken && !isOpen ? [401] : []),
    403,
    ...(body ? [413] : []),
    ...(needsType ? [415] : []),
    500,
  ]
  return {
    operationId: `${method}${path.replaceAll(/[/:._]+/g, '-')}`.replace(/-$/, ''),
    tags: [path.split('/')[1] || 'node'],
    summary,
    ...(requiresToken && isOpen && { security: [] }),
    parameters: [
      ...parameters.map(parameterObject),
      reference('parameters', 'X-Request-ID'),
      ...(writes ? [reference('parameters', waitHeader.name)] : []),
    ],
    ...(body && { requestBody: bodyObject(body) }),
    responses: Object.fromEntries([
      ...own,
      ...others
        .filter((status) => !(status in responses))
        .map((status) => [status, reference('responses', `status-${status}`)]),
    ]),
  }
}

function isWriteResponse(response: RouteResponse | string): boolean {
  return typeof response === 'object' && (response.headers ?? []).includes('X-Troop-Position')
}

function parameterObject({ in: location, name, description, schema }: Parameter): JsonObject {
  return {
    in: location,
    name,
    description,
    ...(location === 'path' && { required: true }),
    schema: schemaOf(schema, 'input'),
  }
}

function bodyObject(body: Body | z.ZodType): JsonObject {
  const { json, form } = body instanceof z.ZodType ? { json: body, form: body } : body
  return {
    content: {
      [jsonType]: { schema: schemaOf(json, 'input') },
      'application/x-www-form-urlencoded': { schema: schemaOf(form, 'input') },
      'multipart/form-data': { schema: schemaOf(form, 'input') },
    },
  }
}

function responseObject(response: RouteResponse | string): JsonObject {
  if (typeof response === 'string') return responseObject(jsonResponse(response, schemaRef('Error')))
  const { description, headers = [], content } = response
  return {
    description,
    headers: Object.fromEntries(
      ['X-Request-ID', ...headers].map((name) => [name, reference('headers', name)]),
    ),
    ...(content && {
      content: Object.fromEntries(
        Object.entries(content).map(([type, schema]) => [type, { schema: schemaOf(schema, 'output') }]),
      ),
    }),
  }
}

/** @param io  a member with a default is optional in an input, and always present in an output */
function schemaOf(declared: Declaration, io: 'input' | 'output'): JsonSchema {
  if (!(declared instanceof z.ZodType)) return declared
  const { $schema: _, ...schema } = z.toJSONSchema(declared, {
    io,
    unrepresentable: 'any',
    override({ jsonSchema }) {
      // A client must accept the members that later versions add.
      if (io === 'output' && jsonSchema.additionalProperties === false) delete jsonSchema.additionalProperties
      if (jsonSchema.minimum === Number.MIN_SAFE_INTEGER) delete jsonSchema.minimum
      if (jsonSchema.maximum === Number.MAX_SAFE_INTEGER) delete jsonSchema.maximum
      // In OpenAPI, `readOnly` bans a member from requests, and a pattern loses its flags.
      delete jsonSchema.readOnly
      delete jsonSchema.pattern
    },
  })
  return schema as JsonSchema
}

function reference(kind: string, name: string): JsonObject {
  return { $ref: `#/components/${kind}/${name}` }
}
