// Extracts the text of a prompt, and matches it against the patterns. A prompt that cannot be parsed is
// rejected.
import { isObject, type Json, type JsonObject, memberAt, stringsIn } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { bytesPerMatch } from '../../../base/parsing/text-cost.ts'
import type { PluginRequest } from '../../api/request.ts'
import type { LlmFormat } from '../../kit/ai/llm-fields.ts'
import {
  badPrompt,
  hasOtherSpelling,
  type PromptSize,
  requirePrompt,
  reserveForPrompt,
  writePrompt,
} from '../../kit/ai/prompt-body.ts'
import { compilePromptPattern } from './prompt-pattern.ts'

interface GuardConfig {
  readonly allow_patterns: readonly string[] | null
  readonly deny_patterns: readonly string[] | null
  readonly allow_all_conversation_history: boolean
  readonly match_all_roles: boolean
  readonly llm_format: LlmFormat | null
}

/**
 * Each format has its prompt in one of these members. With two, the provider might read the member that was
 * not checked.
 */
const promptNames = ['messages', 'prompt', 'contents', 'input']
const systemNames = ['system', 'systemInstruction', 'system_instruction']
/** A model reads these members in addition to the prompt. All but the first are llama.cpp's. */
const auxiliaryNames = ['suffix', 'input_prefix', 'input_suffix', 'input_extra', 'chat_template_kwargs']
/** The application defines tools and output formats, like the system prompt. A model reads them too. */
const definitionNames = [
  'tools',
  'functions',
  'toolConfig',
  'response_format',
  'text',
  'generationConfig',
  'generation_config',
]
/** In OpenAI's Responses API, these members refer to messages that the provider has stored. */
const historyNames = ['previous_response_id', 'conversation']
const innerNames = ['role', 'content', 'parts', 'type', 'text', 'output', 'instructions']
const readNames = [...promptNames, ...systemNames, ...auxiliaryNames, ...historyNames, ...innerNames]

const textTypes = new Set<unknown>(['text', 'input_text', 'output_text'])
/** Anthropic content types that a client sends back with the result of a tool. `denyOnlyTexts` reads them. */
const callTypes = new Set<unknown>(['tool_use', 'thinking'])

/** The known roles. Other roles are rejected, because a provider may treat them as the user. */
const roles = new Set<unknown>(['user', 'system', 'developer', 'assistant', 'model', 'tool', 'function'])

const jsonEscape = /\\(?:u[\da-fA-F]{4}|["\\/bfnrt])/g

const patternsOf = memoize(({ allow_patterns, deny_patterns }: GuardConfig) => ({
  allowed: (allow_patterns ?? []).map(compilePromptPattern),
  denied: (deny_patterns ?? []).map(compilePromptPattern),
}))

export async function checkPrompt(request: PluginRequest, config: GuardConfig): Promise<undefined> {
  const prompt = await requirePrompt(request)
  checkTexts(request, prompt, config)
  // If the client has sent a JSON member twice, the provider must get only the checked value.
  writePrompt(request, prompt)
}

function checkTexts(request: PluginRequest, prompt: JsonObject, config: GuardConfig): void {
  using _reservation = reserveForPrompt(request, checkCost)
  const { allowed, denied } = patternsOf(config)
  const messages = checkedMessages(prompt, config)
  if (denyOnlyTexts(prompt, messages, config).some((text) => denied.some((matches) => matches(text))))
    rejectPrompt()
  // Providers join the parts of a message with or without a space, so both variants must pass.
  for (const text of new Set(
    ['', ' '].map((separator) => checkedText(prompt, messages, config, separator)),
  )) {
    if (denied.some((matches) => matches(text))) rejectPrompt()
    if (allowed.length > 0 && !allowed.some((matches) => matches(text))) rejectPrompt()
  }
}

/** The check copies each message, lists each string, and joins the texts twice. */
function checkCost({ textBytes, values, strings, nameBytes, escapes }: PromptSize): number {
  return 2 * textBytes + values * 12 + strings * 125 + 3 * nameBytes + escapes * bytesPerMatch
}

/** Patterns that were written for Kong expect the newest message first, and a space after each. */
function checkedText(
  { prompt }: JsonObject,
  messages: JsonObject[],
  config: GuardConfig,
  separator: string,
): string {
  if (typeof prompt === 'string') return prompt
  const end = config.allow_all_conversation_history ? '' : ' '
  return messages.reduceRight((text, { role, content }) => text + textOf(content, separator, role) + end, '')
}

/**
 * Returns the strings that are matched only against `deny_patterns`: they can reject a prompt, but not allow
 * it.
 */
function denyOnlyTexts(prompt: JsonObject, messages: JsonObject[], config: GuardConfig): string[] {
  const messageExtras = messages.map(({ role: _, content = null, ...others }) =>
    prompt.prompt == null ? [others, callsIn(content)] : content,
  )
  if (config.match_all_roles && hasOtherSpelling(prompt, definitionNames)) rejectPrompt()
  const names = config.match_all_roles ? [...auxiliaryNames, ...definitionNames] : auxiliaryNames
  const texts = stringsIn([messageExtras, names.map((name) => prompt[name] ?? null)])
  // A server may parse the JSON in a call's arguments, so that the model reads it without the escapes.
  const decoded = texts.map((text) => text.replace(jsonEscape, (one) => JSON.parse(`"${one}"`)))
  return [...new Set([...texts, ...decoded])]
}

/** A model also reads the keys in a tool call's `input`. */
function callsIn(content: Json): Json[] {
  if (!Array.isArray(content)) return []
  return content.map(requireUnambiguous).map((part) => {
    if (callTypes.has(part.type)) return [{ ...part, type: null }, JSON.stringify(part.input ?? '')]
    return part.type === 'tool_result'
      ? [{ ...part, type: null, content: null }, callsIn(part.content ?? null)]
      : null
  })
}

function checkedMessages(prompt: JsonObject, config: GuardConfig): JsonObject[] {
  if (promptNames.filter((name) => requireUnambiguous(prompt)[name] != null).length !== 1) rejectPrompt()
  // In llama.cpp, this member replaces the conversation.
  if (memberAt(prompt, ['chat_template_kwargs', 'messages']) != null) rejectPrompt()
  const hasHistory = prompt.input != null && historyNames.some((name) => prompt[name] != null)
  if (hasHistory && !config.allow_all_conversation_history) rejectPrompt()
  return messagesOf(prompt, config.llm_format)
    .filter(({ role }) => config.match_all_roles || role === 'user')
    .slice(config.allow_all_conversation_history ? -1 : 0)
}

function messagesOf(prompt: JsonObject, format: LlmFormat | null): JsonObject[] {
  const isGemini = format === 'gemini'
  const listed = isGemini ? prompt.contents : (prompt.messages ?? messagesOfInput(prompt))
  const messages = typeof prompt.prompt === 'string' ? [] : listed
  if (!Array.isArray(messages)) rejectPrompt()
  const instructions = systemNames.map((name) => prompt[name]).filter((value) => value != null)
  return [
    ...instructions.map((value) => ({ role: 'system', content: memberAt(value, ['parts']) ?? value })),
    ...messages
      .map(requireUnambiguous)
      .map(({ role = isGemini ? 'user' : null, content = null, parts = null, ...others }) =>
        roles.has(role)
          ? { ...others, role, content: isGemini ? parts : (content ?? contentOfToolCall(others)) }
          : rejectPrompt(),
      ),
  ]
}

/** A message that calls a tool needs no content. */
function contentOfToolCall({ tool_calls, function_call }: JsonObject): string | null {
  return (tool_calls ?? function_call) == null ? null : ''
}

/** @see https://platform.openai.com/docs/api-reference/responses/create */
function messagesOfInput({ input, instructions }: JsonObject): JsonObject[] | undefined {
  const items = typeof input === 'string' ? [{ role: 'user', content: input }] : input
  if (!Array.isArray(items)) return undefined
  const messages = items.map(requireUnambiguous).map(({ type = 'message', ...item }): JsonObject => {
    if (type === 'message') return item
    if (item.role != null) rejectPrompt()
    if (type === 'function_call') return { role: 'assistant', function_call: item }
    if (type === 'function_call_output')
      return { role: 'tool', content: item.output ?? null, item: { ...item, output: null } }
    // The provider encrypts or stores its reasoning, so it is rejected if all roles are checked.
    return type === 'reasoning' ? { role: 'assistant' } : rejectPrompt()
  })
  return instructions == null ? messages : [{ role: 'system', content: instructions }, ...messages]
}

/**
 * Only an assistant has tool calls and thinking parts. In other messages, a server may read such a part as
 * text.
 */
function textOf(content: Json | undefined, separator: string, role?: Json): string {
  if (typeof content === 'string') return content
  if (!Array.isArray(content)) rejectPrompt()
  return content
    .map(requireUnambiguous)
    .filter(({ type }) => role !== 'assistant' || !callTypes.has(type))
    .map(({ type = 'text', text, content: result }) => {
      if (type === 'tool_result') return textOf(result ?? '', separator)
      return textTypes.has(type) && typeof text === 'string' ? text : rejectPrompt()
    })
    .join(separator)
}

function requireUnambiguous(value: Json): JsonObject {
  return isObject(value) && !hasOtherSpelling(value, readNames) ? value : rejectPrompt()
}

/** As in Kong, the response does not reveal which rule matched. */
function rejectPrompt(): never {
  throw badPrompt('bad request')
}
