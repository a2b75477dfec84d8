// Any node reports the activity of the entire cluster: changes, traffic, rejected requests and targets.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { freeAddress } from '../../support/network/free-port.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { version } from '../../support/sources.ts'
import { eventually, until } from '../../support/wait.ts'

describe('the activity reports of a cluster', () => {
  let group: NodeGroup
  let one: NodeProcess
  let two: NodeProcess
  let names: string[]
  let route: string

  const read = async (path: string) => (await one.askGateway('GET', path)).body
  const post = async (node: NodeProcess, path: string, body: JsonObject) => {
    const answer = await node.askGateway('POST', path, body)
    expect(answer.status, answer.text).to.equal(201)
    return answer
  }

  before(async () => {
    group = await NodeGroup.make()
    ;[one, two] = await Promise.all([group.start(), group.start({ workers: 2 })])
    await eventually(async () =>
      expect((await read('/cluster')).data.filter(({ answers }: JsonObject) => answers).length).to.equal(2),
    )
    names = await Promise.all(
      [one, two].map(async (node) => (await node.askGateway('GET', '/cluster')).body.node),
    )
    await post(one, '/services', { name: 'shop', url: group.upstream.url })
    route = (await post(one, '/services/shop/routes', { name: 'shop', paths: ['/shop'] })).body.id
    await post(one, '/routes/shop/plugins', { name: 'key-auth' })
    await post(one, '/consumers', { username: 'bob' })
    await post(one, '/consumers/bob/key-auth', { key: 'right' })
  })
  after(() => group?.remove())

  it('lists a change with its writer and the time at which each node applied it, without secrets', async () => {
    const config = { minute: 1000, redis: { password: 'hidden' } }
    const { headers } = await post(two, '/routes/shop/plugins', { name: 'rate-limiting', config })
    const { data, unanswered } = await read('/cluster/changes?size=1')
    expect(data[0]).to.include({ position: Number(headers.get('x-troop-position')), writer: names[1] })
    expect(data[0].nodes).to.have.all.keys(names)
    expect(data[0].event.new.config).to.nested.include({ minute: 1000, 'redis.password': '******' })
    expect(unanswered).to.deep.equal([])
  })

  it('masks transformer plugin values and secrets within URLs', async () => {
    for (const [name, config] of [
      ['response-transformer', { add: { json: ['token:hidden'] }, rename: { json: ['old:shown'] } }],
      ['request-transformer', { replace: { uri: '/hidden' }, remove: { body: ['shown'] } }],
      ['redirect', { location: 'https://user:hidden@shown.test/?key=hidden' }],
    ] as const) {
      await post(two, '/plugins', { name, config, enabled: false })
      const { event } = (await read('/cluster/changes?size=1')).data[0]
      expect(JSON.stringify(event.new)).to.include('shown').and.not.include('hidden')
    }
  })

  it('counts the requests of all nodes and workers, in total and by route', async () => {
    group.upstream.answer = ({ url = '' }, response) =>
      response.writeHead(url.includes('fail') ? 503 : 200).end()
    for (const node of [one, two]) {
      for (const path of ['/shop?apikey=right', '/shop/fail?apikey=right', '/shop/ü?apikey=wrong', '/other'])
        await node.call(path, { headers: { connection: 'close' } })
    }
    await eventually(async () => expect((await read('/cluster/traffic')).recent.requests).to.equal(8))
    expect((await read('/cluster/traffic')).recent).to.include({ errors: 2, client_errors: 4 })
    const figures = { requests: 6, errors: 2, client_errors: 2 }
    expect((await read(`/cluster/traffic?route=${route}`)).recent).to.include(figures)
    expect((await read('/cluster/traffic/routes')).data[0]).to.include({ id: route, ...figures })
    for (const member of (await read('/cluster')).data)
      expect(member).to.include({ requests: 4, errors: 1, open_requests: 0, version, lag: 0 })
  })

  it('counts the responses of each node since a given time, and the requests that match no route', async () => {
    const { since, data } = await read('/cluster/traffic/responses')
    expect(data.map(({ node }: JsonObject) => node)).to.deep.equal(names)
    const routes = { [route]: { requests: 3, errors: 1, client_errors: 1 } }
    for (const counts of data) expect(counts).to.deep.include({ unrouted: 1, routes })
    const later = await read(`/cluster/traffic/responses?since=${since + 3_600_000}`)
    expect(later.data[0]).to.deep.include({ seconds: 0, unrouted: 0, routes: {} })
    expect((await one.askGateway('GET', '/cluster/traffic/responses?since=today')).status).to.equal(400)
  })

  it('lists the requests that the gateway rejected, without query strings and without upstream errors', async () => {
    const { headers } = await two.call('/shop/last?apikey=wrong')
    const { data } = await read('/cluster/refusals')
    expect(data.map(({ status }: JsonObject) => status)).to.have.members([401, 401, 401, 404, 404])
    expect(data[0]).to.deep.equal({
      at: data[0].at,
      id: headers.get('x-kong-request-id'),
      node: names[1],
      method: 'GET',
      scheme: 'http',
      host: new URL(two.proxy).host,
      path: '/shop/last',
      route: { id: route, name: 'shop' },
      status: 401,
      plugin: 'key-auth',
      denial: 'Unauthorized',
      reason: null,
      address: null,
      consumer: null,
      client: '127.0.0.1',
      attempts: 0,
      position: (await read('/cluster')).head,
      service: { id: data[0].service.id, name: 'shop' },
      api: null,
      protocol: 'HTTP/1.1',
      sent_status: 401,
      body_bytes: Number(headers.get('content-length')),
      duration_ms: data[0].duration_ms,
      upstream_status: null,
      upstream_ms: null,
      trace_id: null,
    })
    expect(data.find(({ status }: JsonObject) => status === 404)).to.include({ route: null, plugin: null })
  })

  it('lists upstream errors if requested, with the address and the consumer', async () => {
    const { data } = await read('/cluster/refusals?service_errors=true')
    const failed = data.filter(({ status }: JsonObject) => status === 503)
    expect(failed).to.have.lengthOf(2)
    expect(failed[0]).to.nested.include({
      path: '/shop/fail',
      reason: 'service-error',
      address: new URL(group.upstream.url).host,
      'consumer.name': 'bob',
    })
    expect(JSON.stringify(data)).to.not.include('right')
  })

  it('keeps the reason and the address of a request whose service is down', async () => {
    const address = await freeAddress()
    await post(one, '/services', { name: 'down', url: `http://${address}` })
    await post(one, '/services/down/routes', { paths: ['/down'] })
    await two.call('/down')
    expect((await read('/cluster/refusals')).data[0]).to.include({ status: 502, reason: 'refused', address })
  })

  it('keeps 100 rejected requests per node separately from its failures, including the last one for each route and status', async () => {
    await Promise.all(Array.from({ length: 130 }, (_, i) => two.call(`/${i}/${'x'.repeat(5000)}`)))
    const { data } = await read('/cluster/refusals?service_errors=true')
    const lengths = data
      .filter(({ node }: JsonObject) => node === names[1])
      .map(({ path, status }: { path: string; status: number }) => (status === 404 ? path.length : status))
    expect(lengths).to.deep.equal([...Array(98).fill(500), 502, 401, 401, 503])
  })

  it('counts the attempts and errors of each target without health checks', async () => {
    const { id } = (await post(one, '/upstreams', { name: 'unchecked' })).body
    const [alive, dead] = [new URL(group.upstream.url).host, await freeAddress()]
    for (const target of [alive, dead]) await post(one, '/upstreams/unchecked/targets', { target })
    await post(one, '/services', { name: 'unchecked', host: 'unchecked' })
    await post(one, '/services/unchecked/routes', { paths: ['/unchecked'] })
    for (const node of [one, one, two, two]) expect((await node.call('/unchecked')).status).to.equal(200)

    const { data } = await read(`/cluster/targets?upstream=${id}`)
    const [served, failed] = [alive, dead].map(
      (name) => data.find(({ target }: JsonObject) => target === name).recent,
    )
    expect(served).to.include({ requests: 4, errors: 0 })
    expect(Math.min(served.requests_per_s, served.p50_ms)).to.be.above(0)
    expect(failed.errors).to.be.above(0).and.equal(failed.requests)
    expect((await read('/cluster/upstreams')).data[0]).to.deep.include({ unhealthy: [], failing: [dead] })
    await one.askGateway('DELETE', '/upstreams/unchecked')
  })

  it('counts open requests', async () => {
    const reached = Promise.withResolvers<() => void>()
    group.upstream.answer = (_, response) => reached.resolve(() => response.end())
    const call = two.call('/shop?apikey=right')
    const respond = await reached.promise
    const { data } = await read('/cluster')
    expect(data.find(({ name }: JsonObject) => name === names[1])).to.include({
      open_requests: 1,
      admin_url: two.gatewayAdmin,
    })
    respond()
    await call
  })

  it('lists the nodes that consider a target unhealthy, and why', async () => {
    const healthchecks = { passive: { unhealthy: { http_failures: 1 } } }
    const { id } = (await post(one, '/upstreams', { name: 'pool', healthchecks })).body
    const target = new URL(group.upstream.url).host
    await post(one, '/upstreams/pool/targets', { target })
    await post(one, '/services', { name: 'pool', host: 'pool' })
    await post(one, '/services/pool/routes', { paths: ['/pool'] })
    group.upstream.answer = (_, response) => response.writeHead(500).end()
    await two.call('/pool')
    const stateOf = async () => (await read(`/cluster/targets?upstream=${id}`)).data[0]
    await until(async () => (await stateOf()).outages.length > 0)
    expect(await stateOf()).to.deep.include({ target, address: target, unhealthy_on: [names[1]] })
    expect((await stateOf()).outages[0]).to.include({ to: null, by: 'request', failure: 'http' })
    expect((await stateOf()).last_failure).to.include({ node: names[1], by: 'request', reason: 'status 500' })
    expect((await read('/cluster/upstreams')).data).to.deep.equal([
      { id, name: 'pool', targets: 1, unhealthy: [target], failing: [] },
    ])
  })

  it('rejects unknown and invalid parameters', async () => {
    for (const path of [
      'changes?size=201',
      'changes?before=x',
      'traffic?route=shop',
      'targets',
      'refusals?a=1',
      'refusals?service_errors=perhaps',
    ])
      expect((await one.askGateway('GET', `/cluster/${path}`)).status, path).to.equal(400)
  })

  it('streams a node failure if requested, lists that node as not replying, and keeps its apply times for earlier changes', async () => {
    const open = (query: string) =>
      fetch(`${one.gatewayAdmin}/cluster/events${query}`, { headers: { accept: 'text/event-stream' } })
    const streams = await Promise.all([open('?members=true'), open('')])
    await post(one, '/consumers', { username: 'before' })
    two.signal('SIGKILL')
    await eventually(async () => expect((await read('/cluster?status=failed')).total).to.equal(1))
    await post(one, '/consumers', { username: 'after' })
    const [withMembers, plain] = await Promise.all(streams.map((stream) => textUntil(stream, '"after"')))
    expect(withMembers).to.match(/event: member\ndata: \{"name":"[^"]+","address":"[^"]+","status":"failed"/)
    expect(plain).to.not.include('event: member')

    const { data, unanswered } = await read('/cluster/changes?search=consumers&size=2')
    expect(data.map(({ nodes }: { nodes: object }) => Object.keys(nodes).length)).to.deep.equal([1, 2])
    expect(unanswered).to.deep.equal([names[1]])
    expect((await read('/cluster?status=failed')).data[0]).to.include({ answers: false, open_requests: null })
    expect((await one.ask('GET', '/cluster')).body.data[0]).to.have.all.keys('name', 'address', 'status')
  })
})

async function textUntil({ body }: Response, end: string): Promise<string> {
  let text = ''
  for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text += chunk
    if (text.includes(end)) break
  }
  return text
}
