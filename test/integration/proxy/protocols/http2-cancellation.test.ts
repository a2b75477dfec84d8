// A cancelled request counts against the limit of streams until its work has ended (CVE-2023-44487).

import { expect } from 'chai'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { settingIds } from '../../../../src/proxy/http2/frames.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import {
  endHeaders,
  endStream,
  FrameClient,
  fields,
  forStreams,
  frame,
  plain,
  request,
  reset,
  types,
} from '../../../support/proxy/http2-frames.ts'
import { route } from '../../../support/proxy/models.ts'
import { connect } from '../../../support/proxy/raw-http.ts'
import { eventually } from '../../../support/wait.ts'

/** More than 64 uploads make the windows shrink. */
const streamsMax = 70
const successor = 2 * streamsMax + 1

describe('HTTP/2 requests that were cancelled in a slow plugin', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let client: FrameClient
  let slowCalls: PromiseWithResolvers<undefined>[]
  let quickCalls: number

  const slow = definePlugin({
    name: 'slow',
    phases: {
      access({ incoming }) {
        if (!incoming.headers.has('x-slow')) return void quickCalls++
        const call = Promise.withResolvers<undefined>()
        slowCalls.push(call)
        return call.promise
      },
    },
  })

  beforeEach(async () => {
    slowCalls = []
    quickCalls = 0
    upstream = await new Upstream().start()
    gateway = await new TestGateway({ plugins: [slow], limits: { streamsMax } }).start()
    route.forward(gateway, { host: 'test', url: upstream.url, streamsBodies: true }).addPlugin('slow')
    client = await FrameClient.over(await connect(gateway.port))
    client.send(forStreams(streamsMax, (id) => request(id, ['x-slow', '1'])))
    await eventually(() => expect(slowCalls.length).equal(streamsMax))
    client.send(forStreams(streamsMax, (id) => reset(id)))
  })

  afterEach(async () => {
    // Later requests that still wait would begin further calls.
    client.close()
    await gateway.inbound.stop()
    for (const call of slowCalls) call.resolve(undefined)
    await gateway.stop()
    await upstream.stop()
  })

  const upload = (id: number) => frame('headers', endHeaders, id, fields(plain.with(1, 'POST')))

  /** Resolves when the gateway has handled the frames. */
  async function deliver(...frames: Buffer[]): Promise<void> {
    client.frames.length = 0
    client.send(...frames, frame('ping', 0, 0, Buffer.alloc(8)))
    await client.until(({ type }) => type === types.ping)
  }

  for (const [how, end] of [
    ['returned', 'resolve'],
    ['failed', 'reject'],
  ] as const) {
    it(`make a later request wait until the plugin has ${how}`, async () => {
      await deliver(request(successor))
      expect(quickCalls).equal(0)
      slowCalls[0]?.[end](undefined)
      expect(await client.fate(successor)).equal('answered')
      expect(upstream.requests).equal(1)
    })
  }

  it('each pass their slot to one later request', async () => {
    await deliver(forStreams(3, (id) => request(id, ['x-slow', '1']), successor))
    slowCalls[0]?.resolve(undefined)
    await eventually(() => expect(slowCalls.length).above(streamsMax))
    await deliver()
    expect(slowCalls).length(streamsMax + 1)
  })

  it('leave the body of a waiting later request intact', async () => {
    await deliver(upload(successor), frame('data', 0, successor, Buffer.from('grü')))
    await deliver(frame('data', endStream, successor, Buffer.from('ße'.repeat(50))))
    slowCalls[0]?.resolve(undefined)
    expect(await client.fate(successor)).equal('answered')
    expect(upstream.seen[0]?.body).equal(`grü${'ße'.repeat(50)}`)
  })

  it('do not hide waiting uploads from the limit on all flow control windows', async () => {
    await deliver(forStreams(streamsMax, upload, successor))
    const announced = client.frames.find(({ type, flags }) => type === types.settings && flags === 0)?.payload
    expect(announced?.readUInt16BE(0)).equal(settingIds.initialWindowSize)
    expect(announced?.readUInt32BE(2)).below((128 * 1024 * 1024) / streamsMax)
  })

  it('start no later request that was cancelled while it waited', async () => {
    await deliver(request(successor))
    await deliver(reset(successor), request(successor + 2))
    slowCalls[0]?.resolve(undefined)
    expect(await client.fate(successor + 2)).equal('answered')
    expect(quickCalls).equal(1)
  })

  it('start no later request after its connection has closed', async () => {
    const counters = new ProxyCounters(gateway.counters)
    await deliver(request(successor))
    client.close()
    await eventually(() => expect(counters.get('active')).equal(0))
    for (const call of slowCalls) call.resolve(undefined)
    await eventually(() => expect(counters.get('open')).equal(0))
    expect([quickCalls, counters.get('writing'), counters.get('waiting')]).deep.equal([0, 0, 0])
  })

  it('hold up no other connection', async () => {
    await deliver(request(successor))
    const other = await FrameClient.over(await connect(gateway.port))
    other.send(request(1))
    expect(await other.fate(1).finally(() => other.close())).equal('answered')
  })
})
