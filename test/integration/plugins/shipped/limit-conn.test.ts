import type { ServerResponse } from 'node:http'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { requestToExplain } from '../../../../src/reports/request-explanation.ts'
import { lookUpAnyRow } from '../../../support/plugins/late-lookup.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { connect } from '../../../support/proxy/raw-http.ts'
import { nextEvent, until } from '../../../support/wait.ts'

describe('limit-conn', () => {
  let plugin: RoutePlugin
  /** The responses that the service keeps open, by path. */
  let kept: Map<string | undefined, ServerResponse>
  /** Runs once, in `access` after limit-conn. */
  let meanwhile: (() => Promise<unknown>) | undefined
  let accessRuns: number

  beforeEach(async () => {
    const late = definePlugin({
      name: 'late',
      priority: 5,
      phases: {
        async access(_request, _config, tools) {
          const act = meanwhile
          meanwhile = undefined
          accessRuns++
          await act?.()
          return lookUpAnyRow(tools)
        },
      },
    })
    plugin = await RoutePlugin.start('limit-conn', { plugins: [late] })
    plugin.gateway.add('plugins', { name: 'late', config: {} })
    kept = new Map()
    accessRuns = 0
    plugin.upstream.answer = ({ url }, response) => {
      if (url?.startsWith('/kept')) kept.set(url, response)
      else response.end()
    }
  })
  afterEach(async () => {
    for (const response of kept.values()) response.end()
    await plugin.stop()
  })

  /** Resolves once the service has the request. */
  async function hold(path = '/kept', headers: string[] = []) {
    const answer = plugin.send(path, headers)
    await until(() => kept.has(path))
    return { end: () => kept.get(path)?.end() && answer }
  }
  const statusOf = async (headers: string[] = []) => (await plugin.send('/', headers)).status
  const waiting = (count: number) => until(() => plugin.gateway.permits.counts.waiting === count)

  async function sendAndStay(path: string, headerLines = '') {
    const socket = await connect(plugin.gateway.port)
    socket.write(`GET ${path} HTTP/1.1\r\nHost: test\r\n${headerLines}\r\n`)
    return socket
  }

  it('rejects a request while all slots are taken, until the response has ended', async () => {
    await plugin.configure({ conn: 1 })
    const first = await hold()
    kept.get('/kept')?.write('begun')
    const refused = await plugin.send('/')
    expect([refused.status, refused.headers['retry-after']]).deep.equal([503, '1'])
    expect(refused.body).include('Too many concurrent requests')
    await first.end()
    expect(await statusOf()).equal(200)
  })

  it('admits queued requests in order', async () => {
    await plugin.configure({ conn: 1, burst: 2, queue_timeout: 60_000 })
    const first = await hold()
    const second = hold('/kept/2')
    await waiting(1)
    const third = plugin.send('/')
    await waiting(2)
    expect(await statusOf()).equal(503)
    await first.end()
    const { end } = await second
    expect(plugin.upstream.requests).equal(2)
    await end()
    expect((await third).status).equal(200)
  })

  it('waits briefly for a slot that is being released, even without a burst', async () => {
    await plugin.configure({ conn: 1 })
    await hold()
    expect(await statusOf()).equal(503)
    expect(plugin.gateway.permits.counts.refused).include({ timeout: 1, full: 0 })
  })

  it('ends a wait with the configured rejection', async () => {
    await plugin.configure({ conn: 1, burst: 1, queue_timeout: 5, rejected_code: 429, rejected_msg: 'Busy' })
    await hold()
    const { status, body } = await plugin.send('/')
    expect([status, JSON.parse(body).message]).deep.equal([429, 'Busy'])
    expect(plugin.gateway.permits.counts.refused).include({ timeout: 1, full: 0 })
  })

  it('removes a disconnected client from the queue, and closes the upstream request of a client that held a slot', async () => {
    await plugin.configure({ conn: 1, burst: 1, queue_timeout: 60_000 })
    const holder = await sendAndStay('/kept')
    await until(() => kept.has('/kept'))
    const waiter = await sendAndStay('/')
    await waiting(1)
    waiter.destroy()
    await waiting(0)
    holder.destroy()
    await nextEvent(kept.get('/kept') as ServerResponse, 'close')
    expect([await statusOf(), plugin.upstream.requests]).deep.equal([200, 2])
  })

  it('takes a WebSocket handshake out of the queue when its client closes the connection', async () => {
    await plugin.configure({ conn: 1, burst: 1, queue_timeout: 600_000 })
    await hold()
    const waiter = await sendAndStay('/', 'Connection: Upgrade\r\nUpgrade: websocket\r\n')
    await waiting(1)
    waiter.end()
    await waiting(0)
    expect(plugin.gateway.permits.counts.refused).include({ timeout: 0 })
  })

  it('limits each value of a header separately, also long values and those that look like an address', async () => {
    await plugin.configure({ conn: 1, limit_by: 'header', header_name: 'x_tenant', policy: 'cluster' })
    const long = 'a'.repeat(4000)
    await hold('/kept/long', ['X-Tenant', long])
    await hold('/kept/without')
    const statuses = []
    for (const value of [long, `${long}b`, '127.0.0.1']) statuses.push(await statusOf(['X-Tenant', value]))
    expect([...statuses, await statusOf()]).deep.equal([503, 200, 200, 503])
  })

  it('keeps the count when its row is replaced', async () => {
    await plugin.configure({ conn: 1 })
    await hold()
    await plugin.configure({ conn: 1, rejected_code: 429 })
    expect(await statusOf()).equal(429)
  })

  const changes: Record<string, JsonObject> = { 'the same key': {}, 'another key': { limit_by: 'ip' } }
  for (const [title, change] of Object.entries(changes))
    it(`holds one slot if access runs again with ${title}`, async () => {
      await plugin.configure({ conn: 1 })
      meanwhile = () => plugin.configure({ conn: 1, ...change })
      const { end } = await hold()
      expect([accessRuns, plugin.gateway.permits.counts.held]).deep.equal([2, 1])
      await end()
      await until(() => plugin.gateway.permits.counts.held === 0)
    })

  it('appears in the output of explain, without taking a slot', async () => {
    await plugin.configure({ conn: 1 })
    const question = { ...requestToExplain.parse({ url: 'http://test/' }), ports: { plain: 80, tls: 443 } }
    const told = await plugin.gateway.gateway.explain(question as never)
    expect(JSON.stringify(told)).include('needs one of 1 slots for its service on this node')
    expect(await statusOf()).equal(200)
  })

  it('rejects configurations without a limit or without the header', async () => {
    for (const config of [
      {},
      { conn: 0 },
      { conn: 1, burst: -1 },
      { conn: 1, policy: 'redis' },
    ] as JsonObject[])
      expect(await plugin.refusalOf(config)).not.equal('none')
    expect(await plugin.refusalOf({ conn: 1, limit_by: 'header' })).include('header_name')
  })
})
