// A stream of OpenAI's chat reports usage only on request, in a last event whose `choices` are empty. That
// event breaks clients that have not asked for it and read `choices[0]`.
import { isEmptyList, isObject, type JsonObject, tryParseObject } from '../../../base/json.ts'

/** The event has some hundred bytes. A longer one than this passes without waiting for its end. */
const eventBytesMax = 16 * 1024

/** Matches after the empty line that ends a server-sent event. */
export const eventEnd = /(?<=\n\r?\n|\r\r)/

/** Equals `text.split(eventEnd)`, which tests every character and would dominate the cost of a stream. */
export function splitEvents(text: string): string[] {
  if (text.includes('\r')) return text.split(eventEnd)
  const events: string[] = []
  let start = 0
  for (let at = text.indexOf('\n\n'); at >= 0 && at + 2 < text.length; at = text.indexOf('\n\n', at + 1)) {
    events.push(text.slice(start, at + 2))
    start = at + 2
  }
  return [...events, text.slice(start)]
}

/** Joins the `data` lines of an event. */
export function dataOf(event: string): string {
  return event.match(/(?<=(?:^\ufeff?|[\r\n])data:)[^\r\n]*/g)?.join('\n') ?? ''
}

/** Returns a prompt that asks for the event, or the same object if nothing has to be added. */
export function withUsageEvent(prompt: JsonObject): JsonObject {
  if (!prompt.stream) return prompt
  const options = isObject(prompt.stream_options) ? prompt.stream_options : {}
  if (options.include_usage === true) return prompt
  return { ...prompt, stream_options: { ...options, include_usage: true } }
}

/** Passes on each other event as soon as it is complete. */
export async function* dropUsageEvent(body: AsyncIterable<Buffer>): AsyncIterable<Uint8Array> {
  let held = ''
  for await (const chunk of body) {
    const events = splitEvents(held + chunk.toString('latin1'))
    const last = events.at(-1) ?? ''
    held = eventEnd.test(last) || last.length > eventBytesMax ? '' : (events.pop() ?? '')
    const kept = events.filter((event) => !isUsageEvent(event)).join('')
    if (kept) yield Buffer.from(kept, 'latin1')
  }
  if (held && !isUsageEvent(held)) yield Buffer.from(held, 'latin1')
}

function isUsageEvent(event: string): boolean {
  if (!/"usage"\s*:\s*\{/.test(event)) return false
  return isEmptyList(tryParseObject(dataOf(event))?.choices)
}
