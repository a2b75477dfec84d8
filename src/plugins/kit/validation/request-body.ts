// Checks the body of a request. It is buffered only if a JSON schema applies, so uploads still stream.
import { isUtf8 } from 'node:buffer'
import { Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { isJson, type MediaType, parseMediaType } from './media-type.ts'
import type { Validate } from './schema/schema-compiler.ts'
import { checkJsonBytes } from './strict-json.ts'
import type { Validation } from './validation.ts'
import { bodySubject, contentTypeSubject, type Violation } from './violation.ts'

export interface BodyRules {
  readonly isRequired: boolean
  /** Returns undefined for a type that is not allowed. `validate` applies only to JSON. */
  contentOf(type: MediaType): { readonly validate: Validate | undefined } | undefined
  /** The rule that a type breaks if it is not allowed. Undefined if no body is allowed at all. */
  readonly typeRule: string | undefined
}

const utf8Names = [undefined, 'utf-8', 'utf8']

/** @throws {Refusal} for a body that is too large to buffer, {ParseRejected} */
export async function checkBody(rules: BodyRules, validation: Validation): Promise<Violation | undefined> {
  const { request } = validation
  const whenEmpty = rules.isRequired ? { subject: bodySubject, rule: 'is required' } : undefined
  if (declaredLength(request) === 0) return rules.typeRule && validation.skipsBody() ? undefined : whenEmpty
  const found = findSchema(rules, request)
  if (typeof found !== 'function') return found !== whenEmpty && (await isEmpty(request)) ? whenEmpty : found
  const bytes = await request.readBody()
  if (bytes.length === 0) return whenEmpty
  if (!isUtf8(bytes)) return { subject: bodySubject, rule: 'must be valid UTF-8' }
  return checkJsonBytes(bodySubject, found, bytes, validation)
}

/** Returns the schema for the body, the rule that its headers break, or undefined if it is not checked. */
function findSchema(rules: BodyRules, { headers }: PluginRequest): Validate | Violation | undefined {
  if (rules.typeRule === undefined) return { subject: bodySubject, rule: 'is not allowed' }
  const [first = '', ...others] = headers.all('content-type')
  if (others.length > 0) return { subject: contentTypeSubject, rule: 'must not be repeated' }
  const type = parseMediaType(first)
  const content = type && rules.contentOf(type)
  if (!type || !content) return { subject: contentTypeSubject, rule: rules.typeRule }
  if (!content.validate || !isJson(type.essence)) return undefined
  if (!utf8Names.includes(type.charset))
    return { subject: contentTypeSubject, rule: 'must have charset UTF-8' }
  const isEncoded = headers.all('content-encoding').some((coding) => coding.toLowerCase() !== 'identity')
  return isEncoded ? { subject: bodySubject, rule: 'must not be compressed' } : content.validate
}

/** Returns undefined for a chunked body, or one in HTTP/2 without `Content-Length`. */
function declaredLength({ headers, incoming }: PluginRequest): number | undefined {
  const length = headers.get('content-length')
  if (length !== undefined) return Number(length)
  return incoming.body ? undefined : 0
}

/** Waits for at most the first chunk, which then goes to the service with the rest. */
async function isEmpty(request: PluginRequest): Promise<boolean> {
  if (declaredLength(request) !== undefined) return false
  try {
    return (await request.readBody(0)).length === 0
  } catch (error) {
    if (error instanceof Refusal) return false
    throw error
  }
}
