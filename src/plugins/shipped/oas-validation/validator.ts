// Checks requests against the operations of an OpenAPI document.
import { yieldToEventLoop } from '../../../base/event-loop.ts'
import { encodePath, normalizePath } from '../../../base/http/request-path.ts'
import type { Json } from '../../../base/json.ts'
import type { ParseMemory } from '../../../base/parsing/parse-memory.ts'
import type { CompileResult } from '../../../model/entities/plugins.ts'
import type { TypedRowsRequest } from '../../api/internal-request.ts'
import type { NodeHost } from '../../api/node-host.ts'
import type { AccessTools } from '../../api/plugin.ts'
import { hasMethodParameter, overridingMethods } from '../../api/preflight.ts'
import { checkMemoryToCompile, compileField } from '../../kit/validation/compilation.ts'
import { ParameterValues } from '../../kit/validation/parameter-values.ts'
import { checkBody } from '../../kit/validation/request-body.ts'
import { SharedResults } from '../../kit/validation/shared-results.ts'
import { Validation } from '../../kit/validation/validation.ts'
import type { Violation } from '../../kit/validation/violation.ts'
import { type Api, readApi } from './api.ts'
import { readDocument } from './document.ts'
import type { Operation } from './operation.ts'
import type { PathEntry, PathMatch } from './path-tree.ts'
import type { OasConfig } from './schema.ts'

const apis = new SharedResults<Api>()
const results = new SharedResults<{ result: CompileResult; templates: readonly string[] }>()

const noOperation: Violation = {
  subject: { part: 'operation', label: 'method and path' },
  rule: 'must match an operation',
}

export async function compile(config: OasConfig, memory?: ParseMemory): Promise<CompileResult> {
  return (await inspect(config, memory)).result
}

export async function findRepeatedServicePath(config: OasConfig, servicePaths: readonly string[]) {
  if (config.include_service_path || config.include_base_path) return undefined
  const { templates } = await inspect(config)
  return servicePaths.find((path) => {
    const prefix = path.replace(/\/?$/, '/')
    const below = templates.filter((template) => `${template}/`.startsWith(prefix))
    return prefix !== '/' && below.length > templates.length / 2
  })
}

export function prepare(config: OasConfig, memory: ParseMemory): Promise<CompileResult> {
  return compileAll(apiOf(config, memory))
}

export function access(request: TypedRowsRequest, config: OasConfig, tools: AccessTools, host: NodeHost) {
  const validation = new Validation(request, tools, host)
  return validation.run(() => checkRequest(config, validation), {
    plainMessage: () => "request param doesn't conform to schema",
    isVerbose: config.verbose_response,
    isStructured: config.structured_errors,
    onlyNotifies: config.notify_only_request_validation_failure,
  })
}

/** Keeps only what a write reports, since the main thread serves no requests. */
function inspect(config: OasConfig, memory?: ParseMemory) {
  return results.get(
    config,
    () => inputsOf(config),
    async () => {
      const api = loadApi(config, memory)
      const result = await compileAll(api)
      const operations = result.some(({ isError }) => isError) ? [] : (await api).operations
      return { result, templates: operations.map(({ template }) => template) }
    },
  )
}

function compileAll(api: Promise<Api>): Promise<CompileResult> {
  return compileField('api_spec', async () => {
    const { operations, compiler, warnings } = await api
    const parts: string[] = []
    for (const operation of operations) parts.push(...(await operation.checks()).unchecked)
    const { unchecked } = compiler
    return { parts: [...unchecked.parts, ...parts], patterns: unchecked.patterns, warnings }
  })
}

function apiOf(config: OasConfig, memory: ParseMemory): Promise<Api> {
  return apis.get(
    config,
    () => inputsOf(config),
    () => loadApi(config, memory),
  )
}

/**
 * Returns the cache key of a configuration. It is sorted, because Postgres and the Admin API order the fields
 * differently. A newer flag is not stored while it is false.
 */
function inputsOf(config: OasConfig): Json {
  return Object.entries(config)
    .filter(([, value]) => value !== false)
    .sort(([a], [b]) => a.localeCompare(b))
}

async function loadApi(config: OasConfig, memory: ParseMemory): Promise<Api> {
  // Each of these steps can take over 100 ms for a large document.
  await yieldToEventLoop()
  const document = await readDocument(config.api_spec, config.api_spec_encoded, memory)
  await yieldToEventLoop()
  return readApi(document, config, () => checkMemoryToCompile(memory))
}

async function checkRequest(config: OasConfig, validation: Validation): Promise<Violation | undefined> {
  const { request, host } = validation
  const { paths } = await apiOf(config, host.memory)
  const path = pathOf(request, config)
  if (path === undefined) return noOperation
  const announced = announcedMethod(request)
  if (announced && paths.findAll(announced, path).length > 0 && validation.skipsPreflight()) return undefined
  for (const method of new Set([request.method, ...overridingMethods(request)])) {
    const matches = paths.findAll(method, path)
    if (matches.length === 0) return noOperation
    for (const match of matches) {
      const violation = await checkMatch(match, validation)
      if (violation) return violation
    }
  }
  return undefined
}

async function checkMatch(
  match: PathMatch<Operation>,
  validation: Validation,
): Promise<Violation | undefined> {
  let violation: Violation | undefined
  // The first operation is checked last, so that its violation is reported.
  for (const entry of match.entries.toReversed()) {
    violation = await checkOperation(entry, match, validation)
    if (!violation) break
  }
  return violation
}

/** Returns the path to look up. There is only one, since a second try could find a laxer operation. */
function pathOf({ path, matchedPath, service }: TypedRowsRequest, config: OasConfig): string | undefined {
  if (config.include_base_path) return matchedPath
  const base = config.include_service_path ? '' : encodePath(service?.path ?? '').replace(/\/$/, '')
  const isWithin = path === base || path.startsWith(`${base}/`)
  return normalizePath((isWithin ? path.slice(base.length) : path) || '/')
}

/** Returns the method that a CORS preflight asks for. */
function announcedMethod({ method, query, incoming: { headers } }: TypedRowsRequest): string | undefined {
  if (method !== 'OPTIONS' || !headers.has('origin') || hasMethodParameter(query)) return undefined
  const [first, second] = headers.all('access-control-request-method')
  return second === undefined ? first : undefined
}

async function checkOperation(
  { value: operation, names }: PathEntry<Operation>,
  { values, otherValues }: PathMatch<Operation>,
  validation: Validation,
): Promise<Violation | undefined> {
  validation.setOperation(operation.name)
  const { parameters, definitions, declared, body } = await operation.checks()
  const sourceWith = (pathValues: readonly string[]) =>
    new ParameterValues(validation.request, definitions, (name) => pathValues[names.indexOf(name)])
  const fitsPath = (candidate: ParameterValues) =>
    parameters.every((parameter) => parameter.location !== 'path' || !parameter.check(candidate, validation))
  const source = (otherValues && [values, otherValues].map(sourceWith).find(fitsPath)) ?? sourceWith(values)
  for (const parameter of parameters) {
    const violation = parameter.check(source, validation)
    if (violation) return violation
  }
  for (const [part, isDeclared] of declared)
    if (!source.sentNames(part).every(isDeclared)) {
      const label = part === 'query' ? 'query parameters' : 'headers'
      return { subject: { part, label }, rule: 'must be declared in the operation' }
    }
  return body && checkBody(body, validation)
}
