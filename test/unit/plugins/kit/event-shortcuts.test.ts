// The AI plugins skip work for common events and chunks. These tests compare each shortcut with the full code
// path.
import { expect } from 'chai'
import fc from 'fast-check'
import { KeyFilter } from '../../../../src/plugins/kit/ai/key-filter.ts'
import { dataOf, dropUsageEvent } from '../../../../src/plugins/kit/ai/usage-event.ts'
import { UsageReader } from '../../../../src/plugins/kit/ai/usage-reader.ts'
import { itHolds } from '../../../support/property.ts'

type Pipe = (body: AsyncIterable<Buffer>) => AsyncIterable<Uint8Array>

const key = 'sk-a/secret'

/** The formats of OpenAI, Anthropic, Gemini and Cohere. A line break begins another `data` line. */
const payloads = [
  '{"choices":[{"delta":{"content":"é 日本語"}}],"usage":null}',
  `{"choices":[{"delta":{"content":"${key}"}}]}`,
  '{"choices":[],"usage":{"total_tokens":9}}',
  '{"choices":[],\n"usage" : {"prompt_tokens":4}}',
  '{"choices":[],"\\u0075sage":{"total_tokens":7}}',
  '{"type":"message_delta","usage":{"output_tokens":3}}',
  '{"usageMetadata":{"promptTokenCount":2}}',
  '{"delta":{"usage":{"billed_units":{"input_tokens":5}}}}',
  `{"error":{"message":"${key}"}}`,
  '{"error":\n"sk-a\\/secret"}',
  '[DONE]',
]

const events = fc
  .tuple(
    fc.constantFrom('', 'event: delta\n', 'event: error\n', ': comment\n', ': ping\n\n'),
    fc.constantFrom(...payloads),
    fc.constantFrom('\n', '\r\n', '\r'),
  )
  .map(([start, data, lineEnd]) => `${start}${data.replace(/^/gm, 'data: ')}\n\n`.replaceAll('\n', lineEnd))
const streams = fc.array(events, { minLength: 1, maxLength: 3 }).map((all) => Buffer.from(all.join('')))

function bytesOf(stream: Buffer): Buffer[] {
  return Array.from(stream, (byte) => Buffer.of(byte))
}

/** Returns, for each chunk, all that has left the pipe before the next chunk is read, and then the result. */
async function outputsOf(pipe: Pipe, chunks: Buffer[]): Promise<string[]> {
  const outputs: string[] = []
  let output = ''
  async function* body() {
    for (const chunk of chunks) {
      yield chunk
      outputs.push(output)
    }
  }
  for await (const chunk of pipe(body())) output += Buffer.from(chunk).toString('latin1')
  return [...outputs, output]
}

/** A single byte is never a complete event, so it takes no shortcut. */
function passesLikeSingleBytes(pipe: Pipe, numRuns: number): Promise<void> {
  const property = fc.asyncProperty(streams, async (stream) => {
    const full = await outputsOf(pipe, bytesOf(stream))
    for (let cut = 1; cut <= stream.length; cut++) {
      const [first, , all] = await outputsOf(pipe, [stream.subarray(0, cut), stream.subarray(cut)])
      expect(all).equal(full.at(-1))
      expect(first).equal(full[cut - 1])
    }
  })
  return fc.assert(property, { numRuns })
}

function parsedEventsOf(chunks: Buffer[]): unknown[] {
  const reader = new UsageReader(true)
  for (const chunk of chunks) reader.write(chunk)
  reader.flush()
  return [reader.promptTokens, reader.completionTokens, ...Object.values(reader)]
}

describe('the shortcuts for server-sent events', () => {
  itHolds('redact the same keys, wherever a chunk ends', 100, (numRuns) => {
    const filter = new KeyFilter([])
    filter.add([key])
    return passesLikeSingleBytes((body) => filter.cleanCompletion(body, 'text/event-stream'), numRuns)
  })

  it('redact a key in the event that follows a very long one', async () => {
    const filter = new KeyFilter([])
    filter.add([key])
    const chunks = [`data: {"text":"${'y'.repeat(17_000)}`, 'y"}\n\n', `data: {"detail":"bad ${key}"}\n\n`]
    const outputs = await outputsOf(
      (body) => filter.cleanCompletion(body, 'text/event-stream'),
      chunks.map((chunk) => Buffer.from(chunk)),
    )
    expect(outputs.at(-1)).to.include('bad REDACTED')
  })

  itHolds('drop the same usage events, wherever a chunk ends', 100, (numRuns) =>
    passesLikeSingleBytes(dropUsageEvent, numRuns),
  )

  itHolds('count the same tokens, wherever a chunk ends', 100, (numRuns) => {
    const property = fc.property(streams, (stream) => {
      // A comment that is not ASCII makes the reader decode the event and search all its lines.
      const full = parsedEventsOf([Buffer.from(String(stream).replaceAll('data:', ': é\ndata:'))])
      for (let cut = 0; cut < stream.length; cut++)
        expect(parsedEventsOf([stream.subarray(0, cut), stream.subarray(cut)])).deep.equal(full)
    })
    fc.assert(property, { numRuns })
  })

  itHolds('find the same data as a search of all lines', 10_000, (numRuns) => {
    const parts = fc.constantFrom('data:', 'event:', ':', ' a', '\n', '\r', '\u2028')
    const property = fc.property(fc.array(parts, { maxLength: 7 }), (all) => {
      const event = all.join('')
      const lines = event.split(/[\r\n]/).filter((line) => line.startsWith('data:'))
      expect(dataOf(event)).equal(lines.map((line) => line.slice('data:'.length)).join('\n'))
    })
    fc.assert(property, { numRuns })
  })
})
