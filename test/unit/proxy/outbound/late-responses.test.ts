// The gateway reads a response for ai-budget's meter after the request has ended, on simulated time.
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { unlimitedMemory } from '../../../../src/base/threads/memory-budget.ts'
import { CompletionMeter } from '../../../../src/plugins/kit/ai/completion-meter.ts'
import { Headers } from '../../../../src/proxy/http/headers.ts'
import { LateResponses } from '../../../../src/proxy/outbound/late-responses.ts'
import type { Outbound } from '../../../../src/proxy/outbound/outbound.ts'
import type { ConnectionUser } from '../../../../src/proxy/outbound/upstream-connection.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

const minuteMs = 60_000
const running = { id: 'resp_1', status: 'in_progress', usage: null }
const finished = { ...running, status: 'completed', usage: { input_tokens: 50, output_tokens: 199_950 } }

describe('an AI response that the gateway still reads after the client has disconnected', () => {
  let clock: ManualClock
  let events: string[]
  let polls: number
  /** The response to the next poll, or its status if it fails. */
  let reply: JsonObject | number

  beforeEach(() => {
    clock = new ManualClock()
    events = []
    polls = 0
    reply = running
  })

  const bytesOf = (body: unknown) => Buffer.from(JSON.stringify(body))

  const send: Outbound['send'] = (_request, receiver) => {
    polls++
    receiver.onHead(typeof reply === 'number' ? reply : 200, 'OK', Headers.read([]))
    receiver.onData(bytesOf(reply), true)
    receiver.onEnd([])
    return { abort() {} } as never
  }

  function adopt(meter: CompletionMeter, rest?: Parameters<LateResponses['adopt']>[2]): void {
    void meter.timedOut.then(() => events.push('timeout'))
    void meter.finalUsage.then(({ totalTokens }) => events.push(`${totalTokens} tokens`))
    const request = { target: '/v1/responses', headers: Headers.read([]) } as never
    new LateResponses({ outbound: { send }, clock, memory: unlimitedMemory }).adopt(request, meter, rest)
  }

  function startInBackground(first: JsonObject = running): void {
    const meter = new CompletionMeter({ promptTokens: 20, completionTokens: 1024, runsInBackground: true })
    meter.onHead(200, Headers.read([]))
    meter.onData(bytesOf(first))
    meter.onEnd()
    adopt(meter)
  }

  async function eventsWithin(ms: number): Promise<string[]> {
    clock.advance(ms)
    await new Promise(setImmediate)
    return events.splice(0)
  }

  it('times out at the same time as with a client, and is still read', async () => {
    const users: ConnectionUser[] = []
    const connection = { handOver: (user: ConnectionUser) => users.push(user), destroy() {} } as never
    adopt(new CompletionMeter({ promptTokens: 20 }), { connection, readMs: 1000, waitedMs: 600 })
    adopt(new CompletionMeter({ promptTokens: 20 }), { connection, readMs: 1000, waitedMs: 600 })
    const [silent = expect.fail(), slow = expect.fail()] = users
    expect(await eventsWithin(399)).deep.equal([])
    slow.onHead(200, 'OK', Headers.read([]))
    expect(await eventsWithin(1)).deep.equal(['timeout'])
    expect(await eventsWithin(998)).deep.equal([])
    slow.onData(Buffer.from(' '), 0, 1)
    expect(await eventsWithin(999)).deep.equal([])
    expect(await eventsWithin(1)).deep.equal(['timeout'])

    silent.onHead(200, 'OK', Headers.read([]))
    silent.onData(bytesOf(finished), 0, bytesOf(finished).length)
    silent.onEnd([], true)
    expect(await eventsWithin(0)).deep.equal(['200000 tokens'])
  })

  it('is polled for as long as it runs in the background', async () => {
    startInBackground()
    expect(await eventsWithin(60 * minuteMs)).deep.equal([])
    expect(polls).within(120, 130)
    reply = finished
    expect([await eventsWithin(30_000), clock.pending]).deep.equal([['200000 tokens'], 0])
  })

  it('times out while its polls fail, and is charged once they succeed', async () => {
    startInBackground()
    reply = 503
    expect(await eventsWithin(2 * minuteMs - 1)).deep.equal([])
    expect(await eventsWithin(20 * minuteMs)).deep.equal(['timeout'])
    reply = finished
    expect(await eventsWithin(30_000)).deep.equal(['200000 tokens'])
  })

  it('is charged its token limit after a day', async () => {
    startInBackground()
    expect([await eventsWithin(24 * 60 * minuteMs), clock.pending]).deep.equal([['1044 tokens'], 0])
  })

  it('is charged its token limit if a poll returns no status', async () => {
    startInBackground()
    reply = {}
    expect(await eventsWithin(500)).deep.equal(['1044 tokens'])
  })

  it('is followed to its end even if it is too long to buffer', async () => {
    const long = 'say "}" \\'.repeat(30_000)
    const output = [{ id: 'msg_1', status: 'in_progress', content: [{ text: long }] }]
    startInBackground({ instructions: long, ...running })
    expect(await eventsWithin(500)).deep.equal([])
    reply = { ...finished, output }
    expect(await eventsWithin(1000)).deep.equal(['200000 tokens'])
  })
})
