// Reads server-sent events by `fetch`, since `EventSource` can't send a token.
import { open } from './admin-client.ts'

/**
 * Resolves when the stream ends.
 * @param onEvent  gets `open` first
 * @throws if it can't be opened, or breaks
 */
export async function readEvents(
  path: string,
  signal: AbortSignal,
  onEvent: (name: string, data: unknown) => void,
): Promise<void> {
  const response = await open('GET', path, { signal, headers: { Accept: 'text/event-stream' } })
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader()
  onEvent('open', null)
  let rest = ''
  for (let chunk = await reader?.read(); chunk?.value !== undefined; chunk = await reader?.read()) {
    const blocks = (rest + chunk.value).split('\n\n')
    rest = blocks.pop() ?? ''
    for (const block of blocks) {
      const [, name, data] = /^event: ([^\n]*)\ndata: ([^\n]*)/m.exec(block) ?? []
      if (name && data) onEvent(name, JSON.parse(data))
    }
  }
}
