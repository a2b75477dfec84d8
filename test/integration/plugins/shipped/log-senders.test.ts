import type { ServerResponse } from 'node:http'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { until } from '../../../support/wait.ts'

for (const name of ['http-log', 'zipkin'])
  describe(`the receiver of ${name}`, () => {
    let clock: ManualClock
    let gateway: TestGateway
    let receiver: Upstream
    /** The requests that the receiver has not responded to. */
    let open: { readonly body: string; readonly response: ServerResponse }[]

    beforeEach(async () => {
      clock = new ManualClock()
      open = []
      receiver = await new Upstream().start()
      receiver.answer = async (request, response) => void open.push({ body: await text(request), response })
      gateway = await new TestGateway({ pluginClock: clock }).start()
      gateway.add('routes', { paths: ['/'] })
    })
    afterEach(async () => {
      receiver.answer = (_request, response) => void response.end()
      for (const { response } of open) response.end()
      await gateway.stop()
      await receiver.stop()
    })

    async function logRequests(count: number, config: JsonObject = {}): Promise<void> {
      const complete = await route.complete(name, { http_endpoint: receiver.url, ...config })
      gateway.add('plugins', { name, enabled: true, config: complete })
      for (let i = 0; i < count; i++)
        await ask(gateway.port, `/${i}`, { headers: ['Host', 'test', 'b3', '1'] })
      await until(() => open.length === 1)
    }

    async function respond(status: number, nextCount: number): Promise<void> {
      open.shift()?.response.writeHead(status).end()
      await until(() => open.length === nextCount)
    }

    it('gets one request at a time, and up to 32 once a backlog is a second old', async () => {
      await logRequests(80)
      await respond(200, 1)
      clock.advance(999)
      await respond(200, 1)
      expect(receiver.requests).equal(3)
      clock.advance(1)
      for (let count = 2; count <= 33; count++) await respond(200, Math.min(count, 32))
    })

    it('gets several requests at once before the queue is full', async () => {
      await logRequests(40, { queue: { max_entries: 100 } })
      await respond(200, 2)
    })

    for (const status of [400, 413, 422])
      it(`gets the next record at once after it has rejected one with ${status}`, async () => {
        await logRequests(2)
        const rejected = open[0]?.body
        await respond(status, 1)
        expect(open[0]?.body).not.equal(rejected)
      })
  })
