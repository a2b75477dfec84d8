// Opens a stream of the Admin API with the token of this tab.
import { serverEvents } from '../../../base/http/server-events.ts'
import { open } from './admin-client.ts'

/**
 * Resolves when the stream ends.
 * @param onEvent  is called with the name `open` once the stream is connected, and then for each event
 * @throws if it can't be opened, or breaks
 */
export async function readEvents(
  path: string,
  signal: AbortSignal,
  onEvent: (name: string, data: unknown) => void,
): Promise<void> {
  const response = await open('GET', path, { signal, headers: { Accept: 'text/event-stream' } })
  onEvent('open', null)
  for await (const [name, data] of serverEvents(response)) onEvent(name, data)
}
