// One operation of an OpenAPI document, and the checks that are compiled from it.
import { connectionHeaders } from '../../../base/http/connection-headers.ts'
import { isJson } from '../../kit/validation/media-type.ts'
import {
  isCheckable,
  objectSchemasIn,
  Parameter,
  type ParameterDefinition,
  subjectOf,
} from '../../kit/validation/parameter.ts'
import { type Location, locations } from '../../kit/validation/parameter-values.ts'
import type { BodyRules } from '../../kit/validation/request-body.ts'
import { UnsupportedSchema } from '../../kit/validation/schema/errors.ts'
import type { Dialect, SchemaCompiler, Validate } from '../../kit/validation/schema/schema-compiler.ts'
import { compileBodyRules } from './body-rules.ts'
import type { DocumentNode } from './document-node.ts'
import type { OasConfig } from './schema.ts'

export interface OperationContext {
  readonly root: DocumentNode
  readonly config: OasConfig
  readonly compiler: SchemaCompiler
  readonly dialect: Dialect
}

export interface OperationChecks {
  readonly parameters: readonly Parameter[]
  /** Includes the parameters that are not checked. */
  readonly definitions: readonly ParameterDefinition[]
  /** For each location in which undeclared parameters are rejected, a test of whether a name is declared. */
  readonly declared: readonly (readonly ['query' | 'header', (name: string) => boolean])[]
  /** Undefined if bodies are not checked. */
  readonly body: BodyRules | undefined
  /** The parts of a request that are declared, but cannot be checked. */
  readonly unchecked: readonly string[]
}

interface DeclaredParameter extends ParameterDefinition {
  readonly node: DocumentNode
}

/**
 * OpenAPI ignores header parameters with the first three names
 * (https://spec.openapis.org/oas/v3.1.1#fixed-fields-9). The others are hop-by-hop headers, so plugins never
 * see them.
 */
const reservedHeaders = ['accept', 'content-type', 'authorization', ...connectionHeaders]

export class Operation {
  readonly method: string
  /** Such as `POST /payments/{id}`. */
  readonly name: string
  readonly template: string
  readonly #nodes: readonly [pathItem: DocumentNode, operation: DocumentNode]
  readonly #context: OperationContext
  #unchecked: string[] = []
  #checks: Promise<OperationChecks> | undefined

  constructor(
    method: string,
    template: string,
    nodes: readonly [pathItem: DocumentNode, operation: DocumentNode],
    context: OperationContext,
  ) {
    this.method = method
    this.name = `${method} ${template}`
    this.template = template
    this.#nodes = nodes
    this.#context = context
  }

  /** @throws {UnsupportedSchema}, {ParseRejected} */
  checks(): Promise<OperationChecks> {
    this.#checks ??= this.#compile().catch((error) => {
      // Other errors, such as low memory, are temporary, so they are not cached.
      if (!(error instanceof UnsupportedSchema)) this.#checks = undefined
      throw error
    })
    return this.#checks
  }

  async #compile(): Promise<OperationChecks> {
    const { config } = this.#context
    this.#unchecked = []
    const all = this.#readParameters()
    const parameters: Parameter[] = []
    for (const declared of all.filter((one) => this.#isValidated(one))) {
      const parameter = await this.#compileParameter(declared)
      if (parameter) parameters.push(parameter)
    }
    const declared = [
      ...(config.query_parameter_check ? [['query', this.#queryNames(all)] as const] : []),
      ...(config.header_parameter_check ? [['header', this.#headerNames(all)] as const] : []),
    ]
    const body = config.validate_request_body ? await this.#compileBody() : undefined
    return { parameters, definitions: all, declared, body, unchecked: this.#unchecked }
  }

  /** The operation's parameters override those of its path. */
  #readParameters(): DeclaredParameter[] {
    const all = this.#nodes
      .flatMap((node) => node.items('parameters'))
      .map((node) => readParameter(this.#resolve(node, 'in')))
    const keyOf = ({ in: at, name }: DeclaredParameter) =>
      `${at} ${at === 'header' ? name.toLowerCase() : name}`
    return [...new Map(all.map((one) => [keyOf(one), one])).values()]
  }

  #isValidated({ in: location, name }: DeclaredParameter): boolean {
    const { config } = this.#context
    if (location === 'path')
      return (
        config.validate_request_uri_params && this.template.split(/[?#]/)[0]?.includes(`{${name}}`) === true
      )
    if (location === 'query') return config.validate_request_query_params
    const isReserved = location === 'header' && reservedHeaders.includes(name.toLowerCase())
    return config.validate_request_header_params && !isReserved
  }

  async #compileParameter(declared: DeclaredParameter): Promise<Parameter | undefined> {
    const { node } = declared
    const [type, content] = node.entries('content')[0] ?? []
    const hasJson = isJson(type ?? '')
    const validate = content && !hasJson ? undefined : await this.#compileSchema(content ?? node)
    if (content ? hasJson : isCheckable(declared, node.value.schema, node.document))
      return new Parameter(declared, validate && { validate, isJson: hasJson })
    this.#unchecked.push(`${subjectOf(declared).label} of ${this.name}`)
    return content && new Parameter(declared, undefined)
  }

  #compileBody(): Promise<BodyRules> {
    const body = this.#nodes[1].child('requestBody')
    // OpenAPI 3.0 ignores `requestBody` for DELETE too, but authors who require one there mean it.
    const isIgnored = this.#context.dialect === 'openapi30' && ['GET', 'HEAD'].includes(this.method)
    return compileBodyRules(body && this.#resolve(body, 'content'), !isIgnored, {
      compileSchema: (content) => this.#compileSchema(content),
      onUnchecked: (type) => this.#unchecked.push(`${type} body of ${this.name}`),
    })
  }

  /** Members beside the `$ref` of a parameter or a body have no effect, although they look like rules. */
  #resolve(node: DocumentNode, essential: string): DocumentNode {
    const target = node.withoutSiblings(essential)
    for (const name of ['required', 'schema', 'content'])
      if (node.value[name] && !target.value[name])
        this.#unchecked.push(`"${name}" beside $ref in ${this.name}`)
    return target
  }

  #compileSchema(owner: DocumentNode): Promise<Validate> | undefined {
    const { schema = null } = owner.value
    return schema === null ? undefined : this.#context.compiler.compile(schema, owner.pointerTo('schema'))
  }

  /** An object parameter is sent as `name[property]`, or under the names of its properties. */
  #queryNames(all: readonly DeclaredParameter[]): (name: string) => boolean {
    const names = new Set(this.#credentialNames('query'))
    const prefixes: string[] = []
    for (const { name, style, explode, node } of all.filter((one) => one.in === 'query')) {
      names.add(name)
      if (style === 'deepObject') prefixes.push(`${name}[`)
      else if (explode !== false)
        for (const { properties, additionalProperties } of objectSchemasIn(
          node.value.schema,
          node.document,
        )) {
          if (additionalProperties ?? !properties) prefixes.push('')
          for (const property of Object.keys(properties ?? {})) names.add(property)
        }
    }
    return (name) => names.has(name) || prefixes.some((prefix) => name.startsWith(prefix))
  }

  #headerNames(all: readonly DeclaredParameter[]): (name: string) => boolean {
    const namesIn = (location: Location) => [
      ...all.filter((one) => one.in === location).map(({ name }) => name),
      ...this.#credentialNames(location),
    ]
    const allowed = this.#context.config.allowed_header_parameters?.split(',') ?? []
    const cookie = namesIn('cookie').length > 0 ? ['cookie'] : []
    const names = [...namesIn('header'), ...cookie, ...allowed, ...connectionHeaders]
    const known = new Set(names.map((name) => name.trim().toLowerCase()))
    return (name) => known.has(name)
  }

  /** Security schemes declare their parameters outside of the operations. */
  #credentialNames(location: Location): string[] {
    const schemes = this.#context.root.child('components')?.entries('securitySchemes') ?? []
    return schemes
      .map(([, { value }]) => (value.type === 'apiKey' ? value : { in: 'header', name: 'authorization' }))
      .flatMap((scheme) => (scheme.in === location ? String(scheme.name) : []))
  }
}

function readParameter(node: DocumentNode): DeclaredParameter {
  const { name, style } = node.value
  const location = locations.find((one) => one === node.value.in)
  if (!location) throw node.error(`"in" must be one of ${locations.join(', ')}`)
  if (typeof name !== 'string') throw node.error('"name" must be a string')
  const [required, explode, allowEmptyValue] = ['required', 'explode', 'allowEmptyValue'].map((key) =>
    node.flag(key),
  )
  return { in: location, name, required, style, explode, allowEmptyValue, node }
}
