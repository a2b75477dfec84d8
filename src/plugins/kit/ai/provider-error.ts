// Recognizes the errors that AI providers send with status 200, as a body or as an event.
import { type JsonObject, memberAt, tryParseObject } from '../../../base/json.ts'
import { dataOf } from './usage-event.ts'

/** Generated text cannot match, since its quotes are escaped. */
const errorPattern = /"error"\s*:\s*[{"]|"type"\s*:\s*"error"/

/**
 * True if a body or a server-sent event is an error. The arguments of a tool call can also have a member
 * `error`.
 */
export function isProviderError(text: string): boolean {
  if (hasErrorName(text)) return true
  if (!errorPattern.test(text)) return false
  const value = tryParseObject(dataOf(text) || text)
  return !value || isErrorObject(value)
}

/** True if the name of a server-sent event, or the field `error` of llama.cpp, marks it as an error. */
export function hasErrorName(event: string): boolean {
  return /^(?:event: ?(?:error|response\.failed)\b|error:)/m.test(event)
}

/** OpenAI's Responses API has three forms: a flat `error` event, a nested `error`, and a failed response. */
export function isErrorObject(value: JsonObject): boolean {
  return value.type === 'error' || Boolean(value.error ?? memberAt(value.response, ['error']))
}

/** Error codes that blame the request. Most come from `ResponseError` in OpenAI's SDK. */
const clientErrors = [
  /"(?:invalid_request_error|request_too_large|context_length_exceeded)"/,
  /"code"\s*:\s*"?4(?:00|13|22)\b/,
  /"code"\s*:\s*"(?:invalid_prompt|bio_policy|data_residency_mismatch|[a-z\d_]{0,40}image)/,
]

/**
 * True if an error event blames the request. It is passed on like a status 400, without a fallback. Otherwise
 * one client could put a provider into cooldown for all clients.
 */
export function isClientError(text: string): boolean {
  return clientErrors.some((pattern) => pattern.test(text))
}
