// Collects the events that open a provider's stream, and finds the first one that has content or an error.
import { isEmptyList, isObject, type Json, type JsonObject, tryParseObject } from '../../../base/json.ts'
import { smallBodyBytes } from '../../api/body-hold.ts'
import type { PluginHeaders } from '../../api/request.ts'
import type { StreamStart } from '../../api/stand-in.ts'
import { isProviderError } from '../../kit/ai/key-filter.ts'
import { dataOf } from '../../kit/ai/usage-event.ts'

/**
 * See https://docs.anthropic.com/en/api/messages-streaming and
 * https://platform.openai.com/docs/api-reference/responses-streaming.
 */
const openingTypes = /^(?:ping|message_start|response\.(?:created|queued|in_progress))$/

/** Returns undefined unless the response is an uncompressed event stream. */
export function readStreamStart(headers: PluginHeaders): StreamStart | undefined {
  const isStream = /^\s*text\/event-stream/i.test(headers.get('content-type') ?? '')
  if (!isStream || (headers.get('content-encoding') ?? 'identity') !== 'identity') return undefined
  let held = ''
  let judged = 0
  return (chunk) => {
    held += Buffer.from(chunk).toString('latin1')
    const lines = held.slice(judged).match(/[^\r\n]*[\r\n]/gy) ?? []
    judged += lines.join('').length
    const first = lines.find((line) => !isOpening(line))
    if (first && isProviderError(first)) return 'failed'
    // No budget counts these bytes, so a longer start passes as if it had content.
    return first || held.length > smallBodyBytes ? Buffer.from(held, 'latin1') : 'waiting'
  }
}

/** An unknown line counts as content, so that it never waits. */
function isOpening(line: string): boolean {
  if (isProviderError(line)) return false
  if (/^(?:(?:event|id|retry)?:|\s*$)/.test(line)) return true
  const { type, choices }: JsonObject = tryParseObject(dataOf(line)) ?? {}
  return openingTypes.test(String(type)) || (Array.isArray(choices) && choices.every(hasOnlyRole))
}

function hasOnlyRole(choice: Json): boolean {
  if (!isObject(choice) || !isObject(choice.delta) || choice.finish_reason) return false
  return Object.entries(choice.delta).every(
    ([name, value]) => name === 'role' || !value || isEmptyList(value),
  )
}
