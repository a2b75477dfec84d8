// Writes the configured messages into a prompt, in the client's format.
import { type Json, type JsonObject, memberAt } from '../../../base/json.ts'
import type { PluginRequest } from '../../api/request.ts'
import type { LlmFormat } from '../../kit/ai/llm-fields.ts'
import { badPrompt, hasOtherSpelling, requirePrompt, writePrompt } from '../../kit/ai/prompt-body.ts'

type Message = { readonly role: string; readonly content: string }

interface DecoratorConfig {
  readonly prompts: Readonly<Record<'prepend' | 'append', readonly Message[] | null>> | null
  readonly llm_format: LlmFormat | null
}

/**
 * Returns the client's messages between the configured `prepend` and `append` messages. `convert` returns []
 * to omit a configured message.
 */
type Surround = (clientMessages: Json | undefined, convert: (message: Message) => JsonObject | []) => Json[]

export async function decoratePrompt(
  request: PluginRequest,
  { prompts, llm_format }: DecoratorConfig,
): Promise<undefined> {
  const prompt = await requirePrompt(request)
  const messages = llm_format === 'gemini' ? prompt.contents : prompt.messages
  if (!Array.isArray(messages) || messages.length === 0 || hasOtherSpelling(prompt, ['messages']))
    throw badPrompt('this LLM route only supports llm/chat type requests')
  const surround: Surround = (clientMessages, convert) => [
    ...(prompts?.prepend ?? []).flatMap(convert),
    ...[clientMessages ?? []].flat(),
    ...(prompts?.append ?? []).flatMap(convert),
  ]
  writePrompt(request, decorators[llm_format ?? 'openai'](prompt, surround))
}

/** Bedrock and Gemini keep system messages separate from the conversation. */
const decorators: Record<LlmFormat, (prompt: JsonObject, surround: Surround) => JsonObject> = {
  openai: (prompt, surround) => ({ ...prompt, messages: surround(prompt.messages, (message) => message) }),
  bedrock(prompt, surround) {
    const system = surround(prompt.system, toInstruction)
    const messages = surround(prompt.messages, ({ role, content: text }) =>
      role === 'system' ? [] : { role, content: [{ text }] },
    )
    return { ...prompt, messages, ...(system.length > 0 && { system }) }
  },
  gemini({ system_instruction, ...prompt }, surround) {
    const parts = surround(memberAt(prompt.systemInstruction ?? system_instruction, ['parts']), toInstruction)
    const contents = surround(prompt.contents, ({ role, content: text }) =>
      role === 'system' ? [] : { role: role === 'user' ? role : 'model', parts: [{ text }] },
    )
    return { ...prompt, contents, ...(parts.length > 0 && { systemInstruction: { parts } }) }
  },
}

function toInstruction({ role, content }: Message): JsonObject | [] {
  return role === 'system' ? { text: content } : []
}
