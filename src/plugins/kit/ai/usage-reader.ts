// Reads the token usage from a JSON response or from server-sent events. It supports the `usage` formats of
// OpenAI's Chat Completions and Responses APIs, Anthropic, Converse and Cohere, and Gemini's `usageMetadata`.
import {
  isObject,
  type Json,
  type JsonObject,
  memberAt,
  tryParseJson,
  tryParseObject,
} from '../../../base/json.ts'
import { JsonOutline } from './json-outline.ts'
import { hasErrorName, isClientError, isErrorObject } from './provider-error.ts'
import { estimateCompletion } from './token-estimates.ts'
import { dataOf, eventEnd, splitEvents } from './usage-event.ts'

/** Only the end of a longer event or body is kept, since that is where providers put the usage. */
const heldBytesMax = 256 * 1024

/** An event's name and error code come within this many bytes. */
const eventStartBytes = 1024

/** The model's name becomes a label of metrics. */
const modelCharsMax = 200

/** Generated text cannot match, since its quotes are escaped. */
const usageMember =
  /"(?:usage|usageMetadata|timings)"\s*:\s*\{(?:[^{}]|\{(?:[^{}]|\{[^{}]*\}){0,2000}\}){0,2000}\}/g

/** Anthropic and Converse list cached tokens separately, and Gemini those of tools and of thinking. */
const promptNames = [
  'input_tokens',
  'cache_creation_input_tokens',
  'cache_read_input_tokens',
  'inputTokens',
  'cacheReadInputTokens',
  'cacheWriteInputTokens',
  'promptTokenCount',
  'toolUsePromptTokenCount',
]
const completionNames = ['output_tokens', 'outputTokens', 'candidatesTokenCount', 'thoughtsTokenCount']
const countNames = [...promptNames, ...completionNames, 'prompt_tokens', 'completion_tokens', 'total_tokens']

/** These events begin and end a part of the content, in OpenAI's responses, for Anthropic and for Cohere. */
const partStart = /(?:\.added|[_-]start)$/
const partEnd = /(?:\.done|_stop|-end)$/

/** The id becomes a segment of a path. */
const responseId = /^[\w-]{1,2000}$/

export class UsageReader {
  model: string | undefined
  /** The estimate of the text that has come since the last report of usage. */
  unreportedTokens = 0
  /** The estimate of all text. */
  textTokens = 0
  /** True if the usage is that of one choice, which is all that llama.cpp reports. */
  coversOneChoice = false
  /** Set by the first error in the response: 400 if it blames the request, and otherwise 502. */
  errorStatus: number | undefined
  /** True if the newest events have ended the text of a stream, so that only its usage may be missing. */
  isContentFinished = false
  /** The id of one of OpenAI's responses, while it is queued or in progress. */
  pendingId: string | undefined
  readonly #isStream: boolean
  readonly #needsStatus: boolean
  /** The latest value of each count, since a stream can report them in different events. */
  readonly #counts: Record<string, number> = {}
  /** One character stands for one byte, so that a chunk may end anywhere. */
  #held = ''
  /** A shortened form of the bytes that were dropped from `#held`. */
  #outline: JsonOutline | undefined

  /** @param needsStatus  true to find `pendingId` even in a response that is too long to hold */
  constructor(isStream: boolean, needsStatus = false) {
    this.#isStream = isStream
    this.#needsStatus = needsStatus
  }

  /** If only the total is reported, as by Voyage, the prompt is the total minus the completion. */
  get promptTokens(): number | undefined {
    const listed = this.#listedPromptTokens
    const total = this.#counts.total_tokens
    if (listed || !total) return listed
    return Math.max(0, total - (this.#listedCompletionTokens ?? Math.min(this.textTokens, total - 1)))
  }

  /**
   * The total also covers embeddings, which have no completion, and reasoning that is listed nowhere else.
   */
  get completionTokens(): number | undefined {
    const listed = this.#listedCompletionTokens
    const total = this.#counts.total_tokens
    return total === undefined ? listed : Math.max(listed ?? 0, total - (this.promptTokens ?? 0))
  }

  get #listedPromptTokens(): number | undefined {
    return this.#counts.prompt_tokens ?? this.#sumOf(promptNames)
  }

  get #listedCompletionTokens(): number | undefined {
    return this.#counts.completion_tokens ?? this.#sumOf(completionNames)
  }

  write(chunk: Uint8Array): void {
    const bytes = this.#held + Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length).toString('latin1')
    for (const part of this.#isStream ? splitEvents(bytes) : [bytes]) {
      if (part.length > heldBytesMax) this.#readEventName(part)
      this.#held = part.length > heldBytesMax ? part.slice(-heldBytesMax / 4) : part
      if (this.#needsStatus && part.length > heldBytesMax) {
        this.#outline ??= new JsonOutline()
        this.#outline.write(part.slice(0, -this.#held.length))
      }
      if (this.#isStream && eventEnd.test(part.slice(-3))) this.flush()
    }
  }

  /** Reads the held bytes, at the end of an event or of the response. */
  flush(): void {
    const held = this.#held
    const outline = this.#outline
    this.#held = ''
    this.#outline = undefined
    outline?.write(held)
    if (outline) this.#readText(outline.text)
    this.#readText(held)
    this.#readEventName(held)
  }

  #readEventName(bytes: string): void {
    const start = bytes.slice(0, eventStartBytes)
    if (this.#isStream && hasErrorName(start)) this.#noteError(start)
  }

  #noteError(text: string): void {
    this.errorStatus ??= isClientError(text) ? 400 : 502
  }

  #readText(bytes: string): void {
    const text = decodeUtf8(bytes)
    if (!text.includes('{')) return
    // The search finds the usage in the end of a long body, and in Bedrock's binary frames.
    const value =
      tryParseJson(this.#isStream ? dataOf(text) : text) ??
      tryParseObject(`{${text.match(usageMember)?.slice(-2).join() ?? ''}}`)
    // Without events, Gemini streams the elements of one list.
    for (const piece of Array.isArray(value) ? value : [value]) if (isObject(piece)) this.#read(piece)
  }

  #read(piece: JsonObject): void {
    const type = typeof piece.type === 'string' ? piece.type : ''
    // These events of OpenAI's responses repeat the text of earlier ones.
    const tokens = type.endsWith('.done') ? 0 : estimateCompletion(piece)
    if (tokens > 0 || partStart.test(type)) this.isContentFinished = false
    if (partEnd.test(type) || hasFinishReason(piece)) this.isContentFinished = true
    this.unreportedTokens += tokens
    this.textTokens += tokens
    // The rest of a failed response repeats the client's own fields.
    if (isErrorObject(piece)) this.#noteError(JSON.stringify(memberAt(piece.response, ['error']) ?? piece))
    for (const part of [piece, piece.response, piece.message, piece.delta]) {
      if (!isObject(part)) continue
      const model = part.model ?? part.modelVersion
      if (typeof model === 'string' && model) this.model = model.slice(0, modelCharsMax)
      if (typeof part.id === 'string' && typeof part.status === 'string')
        this.pendingId = /^(?:queued|in_progress)$/.test(part.status)
          ? responseId.exec(part.id)?.[0]
          : undefined
      this.#noteUsage(part.usage ?? part.usageMetadata)
    }
    if (isObject(piece.timings)) this.coversOneChoice = piece.timings.predicted_n === this.completionTokens
  }

  #noteUsage(reported: Json | undefined): void {
    if (!isObject(reported)) return
    const usage = isObject(reported.billed_units) ? reported.billed_units : reported
    // Some servers, such as Ollama, send zeros until they know the usage.
    if (!usage.iterations && !countNames.some((name) => usage[name])) return
    // Anthropic's totals leave out compactions, which only `iterations` lists beside the other steps.
    // https://docs.claude.com/en/docs/build-with-claude/compaction
    const steps = Array.isArray(usage.iterations) ? usage.iterations.filter(isObject) : []
    for (const name of countNames) {
      const counts = [usage[name], sumOf(steps.map((step) => step[name]))].filter(isCount)
      if (counts.length === 0) continue
      const count = Math.max(...counts)
      this.#counts[name] = count
      if (count > 0 && (name === 'completion_tokens' || completionNames.includes(name)))
        this.unreportedTokens = 0
    }
    // A total covers the text so far, such as the documents that a reranker repeats. In a stream, a total
    // that equals the prompt is only a first report.
    const { total_tokens: total } = usage
    const minimum = this.#isStream ? (this.#listedPromptTokens ?? 0) : 0
    if (isCount(total) && total > minimum && this.#listedCompletionTokens === undefined)
      this.unreportedTokens = 0
  }

  #sumOf(names: readonly string[]): number | undefined {
    return sumOf(names.map((name) => this.#counts[name]))
  }
}

/** @param bytes  one character for each byte; most events are ASCII, and need no conversion */
function decodeUtf8(bytes: string): string {
  return /[\x80-\xff]/.test(bytes) ? Buffer.from(bytes, 'latin1').toString() : bytes
}

function hasFinishReason({ choices }: JsonObject): boolean {
  return Array.isArray(choices) && choices.some((choice) => isObject(choice) && choice.finish_reason)
}

function sumOf(values: readonly (Json | undefined)[]): number | undefined {
  const counts = values.filter(isCount)
  return counts.length > 0 ? counts.reduce((sum, count) => sum + count) : undefined
}

function isCount(value: Json | undefined): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0
}
