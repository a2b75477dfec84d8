// Compiles the request body of an operation, and chooses its schema by a request's media type.
// See https://spec.openapis.org/oas/v3.1.1#request-body-object
import { isObject, type Json } from '../../../base/json.ts'
import {
  includesJson,
  isJson,
  type MediaType,
  parseMediaType,
  rangesOf,
} from '../../kit/validation/media-type.ts'
import type { BodyRules } from '../../kit/validation/request-body.ts'
import { resolveReference } from '../../kit/validation/schema/json-pointer.ts'
import type { Validate } from '../../kit/validation/schema/schema-compiler.ts'
import type { DocumentNode } from './document-node.ts'

/** An entry of `content`. */
interface Variant extends MediaType {
  readonly validate: Validate | undefined
}

export interface BodyCompiler {
  readonly compileSchema: (content: DocumentNode) => Promise<Validate> | undefined
  readonly onUnchecked: (type: string) => void
}

export async function compileBodyRules(
  body: DocumentNode | undefined,
  canBeRequired: boolean,
  { compileSchema, onUnchecked }: BodyCompiler,
): Promise<BodyRules> {
  const variants: Variant[] = []
  for (const [name, content] of body?.entries('content') ?? []) {
    const type = parseMediaType(name) ?? parseMediaType(name.split(';')[0] as string)
    if (!type) throw content.error('is not a media type')
    const isChecked = includesJson(type.essence) && !isFile(content, !isJson(type.essence))
    const validate = isChecked ? await compileSchema(content) : undefined
    if (!isChecked || !isJson(type.essence)) onUnchecked(type.essence)
    variants.push({ ...type, validate })
  }
  const byEssence = Map.groupBy(variants, ({ essence }) => essence)
  const names = [...byEssence.values()].flatMap((all) => {
    if (all.some(({ validate }) => validate))
      for (const variant of all) if (!variant.validate) onUnchecked(nameOf(variant))
    return all.length > 1 ? all.map(nameOf) : all.map(({ essence }) => essence)
  })
  return {
    isRequired: variants.length > 0 && body?.flag('required') === true && canBeRequired,
    contentOf(type) {
      const groups = rangesOf(type).map((range) => byEssence.get(range) ?? [])
      if (groups.some((group) => isAmbiguous(group, type))) return undefined
      return groups.map((group) => closestOf(group, type)).find(Boolean)
    },
    typeRule: variants.length > 0 ? `must be ${names.join(' or ')}` : undefined,
  }
}

/**
 * An uploaded file can be JSON, but its schema describes bytes.
 * @param isRange  false for a JSON type, with which `contentMediaType` describes a JSON string
 */
function isFile({ value, document, pointer }: DocumentNode, isRange: boolean): boolean {
  const schemas = new Set<Json | undefined>([value.schema])
  for (const schema of schemas) {
    if (!isObject(schema)) continue
    if (schema.format === 'binary' || (isRange && schema.contentMediaType)) return true
    if (typeof schema.$ref === 'string')
      schemas.add(resolveReference(document, schema.$ref, `${pointer}/schema`))
    for (const part of [schema.allOf].flat()) schemas.add(part)
  }
  return false
}

function nameOf({ essence, parameters }: MediaType): string {
  return [essence, ...parameters.map((pair) => pair.join('='))].join('; ')
}

/** Services differ in which copy of a repeated parameter they read. */
function isAmbiguous(variants: readonly Variant[], { parameters: sent }: MediaType): boolean {
  const isRepeated = ([name]: readonly string[]) => sent.filter(([other]) => other === name).length > 1
  return variants.length > 1 && variants.some(({ parameters }) => parameters.some(isRepeated))
}

/**
 * Parameters matter only if several variants have the same essence. The variant that shares most of them with
 * the request applies, provided that it has no other value for one. Equally close variants are alternatives.
 */
function closestOf(variants: readonly Variant[], type: MediaType): Pick<Variant, 'validate'> | undefined {
  if (variants.length <= 1) return variants[0]
  const sent = new Map(type.parameters)
  const ranks = variants.map((variant) => rankOf(variant, (name) => sent.get(name)))
  const best = Math.max(0, ...ranks)
  const closest = variants.filter((_, index) => ranks[index] === best)
  return closest.length > 0
    ? { validate: anyOf(closest.flatMap(({ validate }) => validate ?? [])) }
    : undefined
}

/** Returns -1 for a contradiction, and 0 if the request lacks a parameter. The charset only breaks ties. */
function rankOf({ parameters }: Variant, sentValue: (name: string) => string | undefined): number {
  const isShared = ([name, value]: readonly [string, string]) => sentValue(name) === value
  const [charset] = parameters.filter(([name]) => name === 'charset')
  const others = parameters.filter((one) => one !== charset)
  if (others.some((one) => !isShared(one) && sentValue(one[0]) !== undefined)) return -1
  if (!others.every(isShared)) return 0
  return 3 * others.length + (!charset ? 2 : isShared(charset) ? 3 : 1)
}

function anyOf(validators: readonly Validate[]): Validate | undefined {
  const first = validators.at(0)
  const rest = validators.length > 1 && anyOf(validators.slice(1))
  return first && rest ? (value, steps) => first(value, steps) && rest(value, steps) : first
}
