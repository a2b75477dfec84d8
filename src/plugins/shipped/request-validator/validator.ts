// Checks requests against the schemas of request-validator.
import { encodePath } from '../../../base/http/request-path.ts'
import { isObject, type Json } from '../../../base/json.ts'
import type { ParseMemory } from '../../../base/parsing/parse-memory.ts'
import type { CompileResult } from '../../../model/entities/plugins.ts'
import type { TypedRowsRequest } from '../../api/internal-request.ts'
import type { NodeHost } from '../../api/node-host.ts'
import type { AccessTools } from '../../api/plugin.ts'
import {
  checkMemoryToCompile,
  compileField,
  parseJsonDocument,
  unusableDocument,
} from '../../kit/validation/compilation.ts'
import { isJson, type MediaType, parseMediaType, rangesOf } from '../../kit/validation/media-type.ts'
import { isCheckable, Parameter, subjectOf } from '../../kit/validation/parameter.ts'
import { ParameterValues } from '../../kit/validation/parameter-values.ts'
import { type BodyRules, checkBody } from '../../kit/validation/request-body.ts'
import { UnsupportedSchema } from '../../kit/validation/schema/errors.ts'
import { SchemaCompiler, type Unchecked, type Validate } from '../../kit/validation/schema/schema-compiler.ts'
import { SharedResults } from '../../kit/validation/shared-results.ts'
import { Validation } from '../../kit/validation/validation.ts'
import { contentTypeSubject, type Violation } from '../../kit/validation/violation.ts'
import { translateKongSchema } from './kong-schema.ts'
import type { ValidatorConfig } from './schema.ts'

type ParameterConfig = NonNullable<ValidatorConfig['parameter_schema']>[number]

interface CompiledSchema {
  readonly validate: Validate
  readonly unchecked: Unchecked
}

/** decK repeats the same schemas on many routes, so each is compiled once. */
const bodies = new SharedResults<BodyRules & Pick<CompiledSchema, 'unchecked'>>()
/** `parameter` is undefined if it cannot be checked. */
const parameters = new SharedResults<CompiledParameter>()

interface CompiledParameter {
  readonly parameter: Parameter | undefined
  readonly unchecked: Unchecked | undefined
}

export async function compile(config: ValidatorConfig, memory?: ParseMemory): Promise<CompileResult> {
  const bodyResult = await compileField('body_schema', async () => {
    if (config.body_schema === null) return { parts: [], patterns: [] }
    const { parts, patterns } = (await bodyRulesOf(config, memory)).unchecked
    const others = allowedTypesOf(config).filter(({ essence }) => !isJson(essence))
    return { parts: [...parts, ...others.map(({ essence }) => `${essence} body`)], patterns }
  })
  const parametersResult = await compileField('parameter_schema', async () => {
    const all = { parts: [] as string[], patterns: [] as string[] }
    for (const definition of config.parameter_schema ?? []) {
      const { parameter, unchecked } = await parameterOf(definition, config, memory)
      const { label } = subjectOf(definition)
      if (!parameter) all.parts.push(label)
      for (const part of unchecked?.parts ?? []) all.parts.push(`${part} in ${label}`)
      for (const pointer of unchecked?.patterns ?? []) all.patterns.push(`${label} at ${pointer}`)
    }
    return all
  })
  return [...bodyResult, ...parametersResult]
}

export const prepare = compile

export function access(
  request: TypedRowsRequest,
  config: ValidatorConfig,
  tools: AccessTools,
  host: NodeHost,
) {
  const validation = new Validation(request, tools, host)
  return validation.run(() => checkRequest(config, validation), {
    plainMessage,
    isVerbose: config.verbose_response,
  })
}

async function checkRequest(config: ValidatorConfig, validation: Validation): Promise<Violation | undefined> {
  const { request, host } = validation
  const source = new ParameterValues(request, config.parameter_schema ?? [], (name) => {
    const value = Object.hasOwn(request.captures ?? {}, name) ? request.captures?.[name] : undefined
    return value && encodePath(value)
  })
  for (const definition of config.parameter_schema ?? []) {
    const { parameter } = await parameterOf(definition, config, host.memory)
    const violation = parameter?.check(source, validation)
    if (violation) return violation
  }
  return config.body_schema === null
    ? undefined
    : checkBody(await bodyRulesOf(config, host.memory), validation)
}

/** These are Kong's messages. */
function plainMessage({ subject }: Violation): string {
  if (subject === contentTypeSubject) return 'specified Content-Type is not allowed'
  return `request ${subject.part === 'body' ? 'body' : 'param'} doesn't conform to schema`
}

function bodyRulesOf(config: ValidatorConfig, memory: ParseMemory) {
  const inputs = () => ({ ...config, parameter_schema: null, verbose_response: null })
  return bodies.get(config, inputs, async () => {
    const bodySchema = parseJsonDocument(config.body_schema as string, memory)
    const isKong = config.version === 'kong'
    const schema = isKong ? translateKongSchema(bodySchema) : bodySchema
    const content = await compileSchema(schema, config, 'draft202012', memory)
    const allowed = allowedTypesOf(config)
    const allows = (type: MediaType, { essence, charset }: MediaType) =>
      rangesOf(type).includes(essence) &&
      (!config.content_type_parameter_validation || [undefined, charset ?? 'utf-8'].includes(type.charset))
    return {
      unchecked: content.unchecked,
      // decK writes `{}` for an operation without a body.
      isRequired: !isObject(bodySchema) || Object.keys(bodySchema).length > 0,
      contentOf: (type) => (allowed.some((one) => allows(type, one)) ? content : undefined),
      typeRule: allowed.length > 0 ? `must be ${config.allowed_content_types?.join(' or ')}` : undefined,
    }
  })
}

function allowedTypesOf({ allowed_content_types: names }: ValidatorConfig): MediaType[] {
  return (names ?? ['application/json']).map((name) => {
    const type = parseMediaType(name)
    if (!type) throw unusableDocument(`"${name}" in allowed_content_types is not a media type`)
    return type
  })
}

function parameterOf(
  parameter: ParameterConfig,
  config: ValidatorConfig,
  memory: ParseMemory,
): Promise<CompiledParameter> {
  const inputs = () => [
    parameter,
    config.version,
    config.array_length_compat,
    config.skip_unsupported_patterns,
  ]
  return parameters.get(parameter, inputs, async () => {
    try {
      const schema = parameter.schema === null ? undefined : parseJsonDocument(parameter.schema, memory)
      const compiled =
        schema === undefined ? undefined : await compileSchema(schema, config, 'draft4', memory)
      if (!isCheckable(parameter, schema, schema ?? null))
        return { parameter: undefined, unchecked: undefined }
      return { parameter: new Parameter(parameter, compiled), unchecked: compiled?.unchecked }
    } catch (error) {
      if (!(error instanceof UnsupportedSchema)) throw error
      throw new UnsupportedSchema(`${subjectOf(parameter).label} at ${error.pointer}`, error.reason)
    }
  })
}

/** @param kongDialect  applies if `version` is `kong` */
async function compileSchema(
  schema: Json,
  { version, array_length_compat, skip_unsupported_patterns }: ValidatorConfig,
  kongDialect: 'draft4' | 'draft202012',
  memory: ParseMemory,
): Promise<CompiledSchema> {
  const dialect = version === 'kong' ? kongDialect : version
  const compiler = new SchemaCompiler(schema, {
    dialect,
    arrayLengthCompat: array_length_compat && dialect === 'draft4',
    skipsUnsupportedPatterns: skip_unsupported_patterns,
    onPause: () => checkMemoryToCompile(memory),
  })
  return { validate: await compiler.compile(schema, '#'), unchecked: compiler.unchecked }
}
