// Estimates tokens without the model's tokenizer.
import { isObject, type Json, type JsonObject } from '../../../base/json.ts'
import { mediaTokens } from './llm-fields.ts'

/** English has about four bytes per token. Prompts get a margin, since budgets reserve by their estimate. */
const bytesPerToken = { prompt: 3, completion: 4 }

const imageTypes = new Set<unknown>([
  'image',
  'image_url',
  'input_image',
  'computer_screenshot',
  'image_generation_call',
])
const fileTypes = new Set<unknown>(['file', 'input_file', 'input_audio', 'audio_url', 'video_url', 'base64'])

/** The members that hold generated text, in the formats of OpenAI, Anthropic and Gemini. */
const textNames = new Set([
  'content',
  'text',
  'delta',
  'arguments',
  'partial_json',
  'thinking',
  'reasoning',
  'reasoning_content',
])

/**
 * The members that hold encrypted reasoning, by the `type` of their part. Gemini's parts have no type.
 * https://docs.claude.com/en/docs/build-with-claude/extended-thinking#thinking-encryption
 * https://platform.openai.com/docs/guides/reasoning#encrypted-reasoning-items
 * https://ai.google.dev/gemini-api/docs/thought-signatures
 */
const opaqueNames = new Map<unknown, string>([
  ['thinking', 'signature'],
  ['redacted_thinking', 'data'],
  ['reasoning', 'encrypted_content'],
  [undefined, 'thoughtSignature'],
])

export interface PromptEstimate {
  readonly tokens: number
  /** The part of `tokens` for encrypted reasoning, which a provider may not bill at all. */
  readonly opaqueTokens: number
}

/**
 * Counts the whole body, since a model also reads tools and schemas. Tool definitions are counted as text,
 * never as media.
 * @param fileTokens  the token estimate for a document, an audio file or a video
 */
export function estimatePrompt({ tools, ...prompt }: JsonObject, fileTokens = mediaTokens): PromptEstimate {
  let tokens = 0
  let opaqueBytes = 0
  for (const name of ['input', 'prompt']) {
    const count = countTokenIds(prompt[name])
    if (count === 0) continue
    tokens += count
    prompt = { ...prompt, [name]: null }
  }
  const text = JSON.stringify(prompt, (name, value) => {
    const isPart = isObject(value) && name !== '' && (value.role ?? value.text) === undefined
    const mediaKind = isPart ? mediaKindOf(value, name) : undefined
    if (!mediaKind) {
      if (isObject(value)) opaqueBytes += opaqueBytesOf(value)
      return value
    }
    tokens += mediaKind === 'image' ? mediaTokens : fileTokens
    return null
  })
  const bytes = Buffer.byteLength(text + (JSON.stringify(tools) ?? ''))
  tokens += Math.ceil(bytes / bytesPerToken.prompt)
  return { tokens, opaqueTokens: Math.floor(opaqueBytes / bytesPerToken.prompt) }
}

/** Returns the length of a prompt that is a list of token ids or a list of such lists, and otherwise 0. */
function countTokenIds(input: Json | undefined): number {
  if (!Array.isArray(input)) return 0
  const lists = input.every(Array.isArray) ? input : [input]
  return lists.every((ids) => ids.every(Number.isInteger))
    ? lists.reduce((sum, ids) => sum + ids.length, 0)
    : 0
}

function opaqueBytesOf(part: JsonObject): number {
  const name = opaqueNames.get(part.type)
  const member = name === undefined ? undefined : part[name]
  // A model would read and bill ordinary text under such a name, for example in a tool's arguments.
  return typeof member === 'string' && !/[^\w+/=-]/.test(member) ? member.length : 0
}

function mediaKindOf(part: JsonObject, name: string): 'image' | 'file' | undefined {
  if (imageTypes.has(part.type)) return 'image'
  // Anthropic's documents have a `source`, and Gemini's parts have no `type`.
  if (fileTypes.has(part.type) || (name === 'source' && part.type === 'url')) return 'file'
  const data = part.inlineData ?? part.inline_data ?? part.fileData ?? part.file_data
  if (!isObject(data)) return undefined
  const mimeType = data.mimeType ?? data.mime_type
  return typeof mimeType === 'string' && mimeType.startsWith('image/') ? 'image' : 'file'
}

/** Counts the generated text in a response, or in one event of a stream. */
export function estimateCompletion(piece: Json): number {
  let bytes = 0
  const values = [piece]
  for (const value of values) {
    if (Array.isArray(value)) for (const element of value) values.push(element)
    if (!isObject(value)) continue
    for (const name in value) {
      const member = value[name]
      if (typeof member === 'object') values.push(member)
      else if (typeof member === 'string' && textNames.has(name)) bytes += Buffer.byteLength(member)
    }
  }
  return bytes === 0 ? 0 : Math.max(1, Math.floor(bytes / bytesPerToken.completion))
}
