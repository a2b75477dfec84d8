// Reads the server-sent events of the Admin API, which have a name and one line of JSON. The CLI and the
// Admin UI use `fetch` for that, since `EventSource` cannot send a token.

/** A node sends a heartbeat on each stream this often, and `troop tail` expects it. */
export const heartbeatMs = 15_000

/**
 * Yields the events of a response until its stream ends.
 * @throws if the stream breaks
 */
export async function* serverEvents({
  body,
}: Pick<Response, 'body'>): AsyncGenerator<[name: string, data: unknown]> {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  for (let chunk = await reader?.read(); chunk?.value !== undefined; chunk = await reader?.read()) {
    const blocks = (rest + chunk.value).split('\n\n')
    rest = blocks.pop() ?? ''
    for (const block of blocks) {
      const [, name, data] = /^event: ([^\n]*)\ndata: ([^\n]*)/m.exec(block) ?? []
      if (name && data) yield [name, JSON.parse(data)]
    }
  }
}
