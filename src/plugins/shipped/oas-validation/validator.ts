// Checks requests against the operations of an OpenAPI document.
import { yieldToEventLoop } from '../../../base/event-loop.ts'
import { encodePath, normalizePath } from '../../../base/http/request-path.ts'
import type { Json } from '../../../base/json.ts'
import type { ParseMemory } from '../../../base/parsing/parse-memory.ts'
import type { CompileResult } from '../../../model/entities/plugins.ts'
import type { AccessTools } from '../../api/plugin.ts'
import type { NodeHost, TypedRequest } from '../../api/shipped.ts'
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
const results = new SharedResults<CompileResult>()

const noOperation: Violation = {
  subject: { part: 'operation', label: 'method and path' },
  rule: 'must match an operation',
}

export function compile(config: OasConfig): Promise<CompileResult> {
  return results.get(
    config,
    () => inputsOf(config),
    () => compileAll(loadApi(config, undefined, true)),
  )
}

export function prepare(config: OasConfig, memory: ParseMemory): Promise<CompileResult> {
  return compileAll(apiOf(config, memory))
}

export function access(request: TypedRequest, config: OasConfig, tools: AccessTools, host: NodeHost) {
  const validation = new Validation(request, tools, host)
  return validation.run(() => checkRequest(config, validation), {
    plainMessage: () => "request param doesn't conform to schema",
    isVerbose: config.verbose_response,
    isStructured: config.structured_errors,
    onlyNotifies: config.notify_only_request_validation_failure,
  })
}

function compileAll(api: Promise<Api>): Promise<CompileResult> {
  return compileField('api_spec', async () => {
    const unchecked: string[] = []
    for (const operation of (await api).operations) unchecked.push(...(await operation.checks()).unchecked)
    return unchecked
  })
}

function apiOf(config: OasConfig, memory: ParseMemory): Promise<Api> {
  return apis.get(
    config,
    () => inputsOf(config),
    () => loadApi(config, memory, false),
  )
}

/**
 * Returns the cache key of a configuration. It is sorted, because Postgres and the Admin API order the fields
 * differently.
 */
function inputsOf(config: OasConfig): Json {
  return Object.entries(config).sort(([a], [b]) => a.localeCompare(b))
}

async function loadApi(config: OasConfig, memory: ParseMemory, isDryRun: boolean): Promise<Api> {
  // Each of these steps can take over 100 ms for a large document.
  await yieldToEventLoop()
  const document = await readDocument(config.api_spec, config.api_spec_encoded, memory)
  await yieldToEventLoop()
  return readApi(document, config, { isDryRun, onPause: () => checkMemoryToCompile(memory) })
}

async function checkRequest(config: OasConfig, validation: Validation): Promise<Violation | undefined> {
  const { request, host } = validation
  const { paths } = await apiOf(config, host.memory)
  const path = config.include_base_path ? request.matchedPath : pathWithinService(request)
  const matches = path === undefined ? [] : paths.findAll(request.method, path)
  if (matches.length === 0) return noOperation
  for (const match of matches) {
    const violation = await checkMatch(match, validation)
    if (violation) return violation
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
    violation = await checkOperation(entry, match.values, validation)
    if (!violation) break
  }
  return violation
}

/** Returns the path that the service will receive, without the service's own path in front. */
function pathWithinService({ path, service }: TypedRequest): string | undefined {
  const base = encodePath(service?.path ?? '').replace(/\/$/, '')
  const isWithin = path === base || path.startsWith(`${base}/`)
  return normalizePath((isWithin ? path.slice(base.length) : path) || '/')
}

async function checkOperation(
  { value: operation, names }: PathEntry<Operation>,
  pathValues: readonly string[],
  validation: Validation,
): Promise<Violation | undefined> {
  validation.setOperation(operation.name)
  const { parameters, definitions, declared, body } = await operation.checks()
  const source = new ParameterValues(
    validation.request,
    definitions,
    (name) => pathValues[names.indexOf(name)],
  )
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
