// Collects the texts of a prompt, and compares them with the patterns. An unreadable prompt is refused.
import { isObject, type Json, type JsonObject, memberAt } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import type { PluginRequest } from '../../api/request.ts'
import type { LlmFormat } from '../../kit/ai/llm-fields.ts'
import { badPrompt, hasOtherSpelling, requirePrompt, writePrompt } from '../../kit/ai/prompt-body.ts'
import { compilePattern } from '../../kit/pattern.ts'

interface GuardConfig {
  readonly allow_patterns: readonly string[] | null
  readonly deny_patterns: readonly string[] | null
  readonly allow_all_conversation_history: boolean
  readonly match_all_roles: boolean
  readonly llm_format: LlmFormat | null
}

/** Each format has its prompt in one of these members. With two, the provider might read the wrong one. */
const promptNames = ['messages', 'prompt', 'contents', 'input']
const systemNames = ['system', 'systemInstruction', 'system_instruction']
/** A model reads these members beside the prompt. All but the first are llama.cpp's. */
const sideNames = ['suffix', 'input_prefix', 'input_suffix', 'input_extra', 'chat_template_kwargs']
const readNames = [...promptNames, ...systemNames, ...sideNames, 'role', 'content', 'parts', 'type', 'text']

/** A provider may take any further role for the user. */
const roles = new Set<unknown>(['user', 'system', 'developer', 'assistant', 'model', 'tool', 'function'])

const patternsOf = memoize(({ allow_patterns, deny_patterns }: GuardConfig) => ({
  allowed: (allow_patterns ?? []).map((source) => compilePattern(source)),
  denied: (deny_patterns ?? []).map((source) => compilePattern(source)),
}))

export async function checkPrompt(request: PluginRequest, config: GuardConfig): Promise<undefined> {
  const prompt = await requirePrompt(request)
  const { allowed, denied } = patternsOf(config)
  const messages = checkedMessages(prompt, config)
  if (sideTexts(prompt, messages).some((text) => denied.some((matches) => matches(text)))) refuse()
  // Providers join the parts of a message with or without a gap, so both readings must pass.
  for (const text of new Set(['', ' '].map((gap) => checkedText(prompt, messages, config, gap)))) {
    if (denied.some((matches) => matches(text))) refuse()
    if (allowed.length > 0 && !allowed.some((matches) => matches(text))) refuse()
  }
  // Of a member that the client has sent twice, the provider must get only the checked value.
  writePrompt(request, prompt)
}

/** Patterns that were written for Kong expect the newest message first, and a space after each. */
function checkedText(
  { prompt }: JsonObject,
  messages: JsonObject[],
  config: GuardConfig,
  gap: string,
): string {
  if (typeof prompt === 'string') return prompt
  const end = config.allow_all_conversation_history ? '' : ' '
  return messages.reduceRight((text, { content }) => text + textOf(content, gap) + end, '')
}

/** Returns the texts that can refuse a prompt, but not admit it. */
function sideTexts(prompt: JsonObject, messages: JsonObject[]): string[] {
  const ofMessages = messages.map(({ role: _, content, ...others }) =>
    prompt.prompt == null ? others : content,
  )
  return stringsIn([ofMessages, sideNames.map((name) => prompt[name])])
}

function stringsIn(value: unknown): string[] {
  return typeof value === 'string' ? [value] : Object.values(value ?? {}).flatMap(stringsIn)
}

function checkedMessages(prompt: JsonObject, config: GuardConfig): JsonObject[] {
  if (promptNames.filter((name) => readable(prompt)[name] != null).length !== 1) refuse()
  // In llama.cpp, this member replaces the conversation.
  if (memberAt(prompt, ['chat_template_kwargs', 'messages']) != null) refuse()
  return messagesOf(prompt, config.llm_format)
    .filter(({ role }) => config.match_all_roles || role === 'user')
    .slice(config.allow_all_conversation_history ? -1 : 0)
}

function messagesOf(prompt: JsonObject, format: LlmFormat | null): JsonObject[] {
  const isGemini = format === 'gemini'
  const messages = typeof prompt.prompt === 'string' ? [] : prompt[isGemini ? 'contents' : 'messages']
  if (!Array.isArray(messages)) refuse()
  const instructions = systemNames.map((name) => prompt[name]).filter((value) => value != null)
  return [
    ...instructions.map((value) => ({ role: 'system', content: memberAt(value, ['parts']) ?? value })),
    ...messages
      .map(readable)
      .map(({ role = isGemini ? 'user' : null, content = null, parts = null, ...others }) =>
        roles.has(role) ? { ...others, role, content: isGemini ? parts : content } : refuse(),
      ),
  ]
}

function textOf(content: Json | undefined, gap: string): string {
  if (typeof content === 'string') return content
  if (!Array.isArray(content)) refuse()
  return content
    .map(readable)
    .map(({ type = 'text', text }) => (type === 'text' && typeof text === 'string' ? text : refuse()))
    .join(gap)
}

function readable(value: Json): JsonObject {
  return isObject(value) && !hasOtherSpelling(value, readNames) ? value : refuse()
}

/** As in Kong, the client does not learn which rule it has met. */
function refuse(): never {
  throw badPrompt('bad request')
}
