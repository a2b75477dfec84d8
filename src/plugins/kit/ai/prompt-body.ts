// The JSON body of a request to a model, which is parsed once for all AI plugins.
import { isUtf8 } from 'node:buffer'
import { isObject, type Json, type JsonObject } from '../../../base/json.ts'
import { Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { tryParseLenient } from '../lenient-json.ts'

/**
 * The bytes are the key. So a body that another plugin has set is parsed again, and a long response does not
 * keep a prompt that the gateway has released.
 */
const prompts = new WeakMap<Buffer, JsonObject | undefined>()

/** Some thousand levels would overflow the stack when the prompt is written. */
const depthMax = 200

/**
 * Returns the body with the changes of earlier plugins, regardless of its `Content-Type`.
 * @returns  undefined unless the body is an uncompressed JSON object in UTF-8
 * @throws {Refusal} 413 above `proxy.held_body_max`
 */
export async function readPrompt(request: PluginRequest): Promise<JsonObject | undefined> {
  if ((request.headers.get('content-encoding') ?? 'identity').toLowerCase() !== 'identity') return undefined
  const bytes = await request.readBody()
  if (!prompts.has(bytes)) prompts.set(bytes, parsePrompt(bytes))
  return prompts.get(bytes)
}

/** Like `readPrompt`, but refuses a body that it cannot read, in Kong's words. */
export async function requirePrompt(request: PluginRequest): Promise<JsonObject> {
  const prompt = await readPrompt(request)
  if (!prompt) throw badPrompt('this LLM route only supports application/json requests')
  return prompt
}

/** Replaces the body, for later plugins and for the service. */
export function writePrompt(request: PluginRequest, prompt: JsonObject): void {
  request.setBody(Buffer.from(JSON.stringify(prompt)))
  request.headers.set('Content-Type', 'application/json')
  // The request has made a copy of the bytes, which it returns ahead of any later read.
  void request.readBody().then((bytes) => prompts.set(bytes, prompt))
}

/** Returns a 400 in OpenAI's form of errors. */
export function badPrompt(message: string): Refusal {
  return new Refusal(400, { error: { message } })
}

/** True if a member differs from one of `names` only by case. A server in Go takes it for that member. */
export function hasOtherSpelling(object: JsonObject, names: readonly string[]): boolean {
  return Object.keys(object).some(
    (key) => !names.includes(key) && names.includes(key.toUpperCase().toLowerCase()),
  )
}

function parsePrompt(bytes: Buffer): JsonObject | undefined {
  if (!isUtf8(bytes)) return undefined
  const value = tryParseLenient(bytes.toString())
  return isObject(value) && fitsDepth(value, depthMax) ? value : undefined
}

function fitsDepth(value: Json, levels: number): boolean {
  if (typeof value !== 'object' || value === null) return true
  return levels > 0 && Object.values(value).every((member) => fitsDepth(member, levels - 1))
}
