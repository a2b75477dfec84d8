// Failed and live requests on three nodes with two workers each.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { EventClient } from '../../support/admin/event-client.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import type { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { sharedGroup } from '../../support/node/shared-group.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { exchange } from '../../support/proxy/raw-http.ts'
import { eventually, until } from '../../support/wait.ts'

describe('the reports of failed and live requests in a cluster', () => {
  let group: NodeGroup
  let line: CommandLine
  let nodes: [NodeProcess, NodeProcess, NodeProcess]
  let names: string[]
  const tails: EventClient[] = []

  const asAnna = { headers: { apikey: 'annas-secret' } }
  const portOf = (node: NodeProcess) => Number(new URL(node.proxy).port)
  const read = async (node: NodeProcess, path: string) => (await node.askGateway('GET', path)).body
  const dataOf = (tail: EventClient, event: string) =>
    tail.events.filter(({ name }) => name === event).map(({ data }) => data)
  const troop = (...words: string[]) => line.run([...words, '--admin', nodes[2].gatewayAdmin])

  async function post(path: string, body: JsonObject): Promise<number> {
    const { status, text, headers } = await nodes[0].askGateway('POST', path, body)
    expect([status, headers.get('x-troop-applied')], text).to.deep.equal([201, '3/3'])
    return Number(headers.get('x-troop-position'))
  }

  async function watch(query: string): Promise<EventClient> {
    const tail = await EventClient.open(`${nodes[0].gatewayAdmin}/cluster/requests?${query}`)
    tails.push(tail)
    await until(() => dataOf(tail, 'ready').length > 0)
    expect(dataOf(tail, 'node')).to.deep.equal([])
    return tail
  }

  before(async () => {
    group = await sharedGroup()
    line = await CommandLine.on(group.database)
    nodes = group.nodes as typeof nodes
    names = await Promise.all(nodes.map(async (node) => (await read(node, '/cluster')).node))
    await post('/services', { name: 'orders', url: group.upstream.url, retries: 0 })
    await post('/services/orders/routes', { name: 'orders', paths: ['/orders'] })
    await post('/routes/orders/plugins', { name: 'key-auth' })
    await post('/consumers', { username: 'anna' })
    await post('/consumers/anna/key-auth', { key: asAnna.headers.apikey })
    group.upstream.answer = ({ url = '' }, response) =>
      url.endsWith('/fails') ? response.destroy() : response.end('ok')
  })
  afterEach(() => {
    for (const tail of tails.splice(0)) tail.cut()
  })
  after(() => line?.remove())

  it('report the target and reason of 12 failures among 600 requests, after 10,000 that got 404', async () => {
    const failed: [id: string, node: number][] = []
    for (let i = 0; i < 600; i++) {
      const path = `/orders/${i}${i % 50 === 0 ? '/fails' : ''}`
      const { status, headers } = await (nodes[i % 3] as NodeProcess).call(path, {
        ...asAnna,
        method: 'POST',
      })
      if (status === 502) failed.push([headers.get('x-kong-request-id') as string, i % 3])
    }
    expect(failed).to.have.lengthOf(12)
    const request = (i: number) =>
      `GET /scan/${i} HTTP/1.1\r\nHost: a\r\n${i === 19 ? 'Connection: close\r\n' : ''}\r\n`
    const twenty = Array.from({ length: 20 }, (_, i) => request(i)).join('')
    for (let i = 0; i < 500; i++) {
      const responses = await exchange(portOf(nodes[i % 3] as NodeProcess), twenty)
      expect(responses.match(/HTTP\/1\.1 404 /g)).to.have.lengthOf(20)
    }

    const address = new URL(group.upstream.url).host
    for (const [id, served] of failed) {
      const { data } = await read(nodes[(served + 1) % 3] as NodeProcess, `/cluster/refusals?id=${id}`)
      expect(data).to.have.lengthOf(1)
      expect(data[0])
        .to.include({ node: names[served], client: '127.0.0.1', address, attempts: 1, reason: 'broken' })
        .and.nested.include({ 'route.name': 'orders', 'consumer.name': 'anna' })
      await nodes[served]?.logged(
        new RegExp(
          `"target":"${address}".*"reason":"broken".*"user":"anna","request_id":"${id}".*a request failed`,
        ),
      )
    }
    expect(nodes[0].output.match(/^.*an upstream fails/m)?.[0])
      .to.include('"type":"UpstreamFailed"')
      .and.not.include('"stack"')
    const [id] = failed[0] as [string, number]
    const [record, list, explanation] = await Promise.all([
      troop('failures', id.toUpperCase()),
      troop('failures', '--route', 'orders', '--json'),
      troop('explain', 'http://a/orders', '--consumer', 'anna'),
    ])
    expect(record.stdout)
      .to.include(`${address} closed the connection: 502`)
      .and.match(/consumer +anna/)
    expect(JSON.parse(list.stdout).requests.map(({ request_id }: JsonObject) => request_id)).to.have.members(
      failed.map(([id]) => id),
    )
    expect(explanation.stdout).to.include('12 requests to this route failed')
  })

  it('report an unknown request, route or node, and reject an invalid filter', async () => {
    const { code, stderr } = await troop('failures', 'f'.repeat(32))
    expect([code, stderr.split('\n')[0]]).to.deep.equal([
      1,
      `× found no failed or rejected request ${'f'.repeat(32)}`,
    ])
    const wrong = {
      404: ['route=order', 'service=order', 'consumer=ana', 'node=nowhere'],
      400: ['status=5', 'client=anna', 'path=orders', 'slower_than=2s', 'route=', 'route=%00', 'host=a'],
    }
    for (const [status, queries] of Object.entries(wrong))
      for (const path of queries.flatMap((query) => [`requests?${query}`, `refusals?${query}`]))
        expect((await nodes[0].askGateway('GET', `/cluster/${path}`)).status, path).to.equal(Number(status))
  })

  it('show each matching request once, with its node', async () => {
    const [all, narrow] = await Promise.all([
      watch('consumer=anna&service=orders'),
      watch(`route=orders&client=::ffff:127.0.0.1&path=/orders/7&status=2xx&node=${names[1]}`),
    ])
    const sent: string[] = []
    // A round takes 83 requests of each node.
    for (let i = 0; i < 100; i++) {
      for (const [n, node] of nodes.entries()) {
        sent.push(`${names[n]} ${(await node.call(`/orders/${i}`, asAnna)).headers.get('x-kong-request-id')}`)
        if (i % 10 === 7) await node.call(`/orders/${i}`)
      }
      if (i % 50 === 49) await until(() => dataOf(all, 'request').length >= sent.length)
    }
    expect(dataOf(all, 'request').map(({ node, request_id }) => `${node} ${request_id}`)).to.have.members(
      sent,
    )
    await until(() => dataOf(narrow, 'request').length >= 11)
    expect(dataOf(narrow, 'request').map(({ node, uri }) => `${node} ${uri}`)).to.have.members(
      [7, 70, 71, 72, 73, 74, 75, 76, 77, 78, 79].map((i) => `${names[1]} /orders/${i}`),
    )
    expect([...dataOf(all, 'gap'), ...dataOf(narrow, 'gap')]).to.deep.equal([])
  })

  it('find a path with an umlaut as curl sends it', async () => {
    await nodes[1].call('/%c3%bcber')
    expect((await read(nodes[0], '/cluster/refusals?path=/über')).data).to.have.lengthOf(1)
  })

  it('never show a position older than a completed write for a request that starts after it', async () => {
    const tail = await watch('path=/after')
    for (let i = 0; i < 10; i++) {
      const position = await post('/consumers', { username: `new-${i}` })
      await Promise.all(nodes.map((node) => node.call(`/after/${position}`)))
    }
    await until(() => dataOf(tail, 'request').length === 30)
    for (const { uri, position } of dataOf(tail, 'request'))
      expect(position).to.be.at.least(Number(uri.split('/')[2]))
  })

  it('show no API key and no terminal control characters', async () => {
    const tail = await watch('')
    const headers =
      'apikey: annas-secret\r\nReferer: http://a/?secret\r\nUser-Agent: secret\r\nConnection: close'
    for (const start of [
      'GET /orders/1?apikey=annas-secret HTTP/1.1\r\nHost: a',
      'GET http://me:secret@a/orders/2 HTTP/1.1\r\nHost: a',
      'GET /orders/3\u001b[2J HTTP/1.1\r\nHost: a',
      'GET /orders/4\u009b2J HTTP/1.1\r\nHost: a',
      'GET /orders/5 HTTP/1.1\r\nHost: a\u009b2J',
      'GET /orders/last HTTP/1.1\r\nHost: a',
    ])
      await exchange(portOf(nodes[1]), `${start}\r\n${headers}\r\n\r\n`)
    await until(() => tail.text.includes('"/orders/last"') && tail.text.includes('"/orders/1"'))
    expect(tail.text)
      .to.not.include('secret')
      .and.not.match(/[^\n -~]/)
  })

  it('show or count each request under load', async function () {
    requireProgram(this, 'wrk')
    await post('/routes', { name: 'load', paths: ['/load'] })
    await post('/routes/load/plugins', { name: 'request-termination', config: { status_code: 200 } })
    const { id } = await read(nodes[0], '/routes/load')
    const served = async () => (await read(nodes[0], `/cluster/traffic?route=${id}`)).recent.requests
    const tail = await watch('route=load')
    await Promise.all(
      nodes.map(({ proxy }) => promisify(execFile)('wrk', ['-t1', '-c4', '-d1s', `${proxy}/load`])),
    )
    await eventually(async () => {
      const leftOut = dataOf(tail, 'gap').reduce((sum, { left_out }) => sum + left_out, 0)
      expect(dataOf(tail, 'request').length + leftOut).to.equal(await served())
    })
    expect(dataOf(tail, 'node')).to.deep.equal([])
  })
})
