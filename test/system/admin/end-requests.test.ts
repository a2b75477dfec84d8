// `troop end-requests` and its Admin call, on two nodes.

import { existsSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { eventually, nextEvent, until } from '../../support/wait.ts'

const asWriter = { authorization: 'Bearer sesame-writes' }
const asReader = { authorization: 'Bearer sesame-reads' }
const settings = {
  admin_api_tokens: ['mira:sesame-writes'],
  admin_api_read_tokens: ['oncall:sesame-reads'],
  stream_listen: '127.0.0.1:0',
  proxy: { access_log: '/dev/stdout' },
}

describe('ending open requests on all nodes @slow', () => {
  let group: NodeGroup
  let line: CommandLine
  let one: NodeProcess
  let two: NodeProcess
  let service: Server
  let url: string

  before(async () => {
    service = createServer((_request, response) => response.write('data: 1\n\n'))
    await nextEvent(service.listen(0, '127.0.0.1'), 'listening')
    url = `http://127.0.0.1:${(service.address() as AddressInfo).port}`
    group = await NodeGroup.make()
    line = await CommandLine.on(group.database)
    one = await group.start({ ...settings, workers: 2 })
    two = await group.start(settings)
    await eventually(async () =>
      expect((await one.ask('GET', '/cluster?status=alive', undefined, asReader)).body.total).to.equal(2),
    )
    await write('POST', '/services', { name: 'events', url })
    await write('POST', '/services/events/routes', { name: 'events', paths: ['/events'] })
    await write('POST', '/routes/events/plugins', { name: 'key-auth' })
  })
  after(async () => {
    await line?.remove()
    await group?.remove()
    service?.close()
  })

  async function write(method: string, path: string, body?: JsonObject, ask = one.askGateway) {
    const answer = await ask.call(one, method, path, body, asWriter)
    expect(answer.status, answer.text).to.be.below(300)
    return answer.body
  }
  const end = (body: JsonObject, headers = asWriter) => one.askGateway('POST', '/end-requests', body, headers)
  const troop = (...words: string[]) => line.run(['end-requests', ...words, '-c', one.configPath])

  async function addConsumer(username: string, ask = one.askGateway): Promise<string> {
    const { id } = await write('POST', '/consumers', { username }, ask)
    await write('POST', `/consumers/${username}/key-auth`, { key: username }, ask)
    return id
  }

  async function stream(node: NodeProcess, apikey: string, path = '/events') {
    const response = await fetch(node.proxy + path, { headers: { apikey } })
    expect(response.status).to.equal(200)
    const ending = response.text().then(
      () => 'complete',
      () => 'cut',
    )
    return { ending }
  }

  it('ends the streams of a deleted consumer by its name, including streams from before a reload, and logs the caller', async () => {
    await addConsumer('alice')
    const streams = await Promise.all([one, one, one, one, two].map((node) => stream(node, 'alice')))
    await two.configure({ proxy: { ...settings.proxy, read_timeout: '500s' } })
    two.signal('SIGHUP')
    await two.logged(/"msg":"reloaded"/)
    await write('DELETE', '/consumers/alice')
    const { code, stdout } = await troop('consumer', 'alice')
    expect([code, stdout]).to.deep.equal([0, 'Ended 5 requests of consumer alice, on 2 of 2 nodes.\n'])
    for (const { ending } of streams) expect(await ending).to.equal('cut')
    await one.logged(/"caller":"[^"]+ on [^"]+".*"requests":5.*"msg":"open requests ended"/)
    await two.logged(/alice.*GET \/events.* 200 /)
  })

  it('ends the streams of a deleted Kong 0.8 consumer, by its name and by its id', async () => {
    await write('POST', '/apis', { name: 'old', request_path: '/old', upstream_url: url }, one.ask)
    await write('POST', '/apis/old/plugins', { name: 'key-auth' }, one.ask)
    for (const byId of [false, true]) {
      const name = `carol-${byId}`
      const id = await addConsumer(name, one.ask)
      const { ending } = await stream(two, name, '/old')
      await write('DELETE', `/consumers/${name}`, undefined, one.ask)
      expect((await end({ consumer: byId ? id : name })).body).to.deep.include({ ids: [id], requests: 1 })
      expect(await ending).to.equal('cut')
      expect((await end({ consumer: id })).body).to.include({ requests: 0, applied: 2 })
    }
  })

  it('ends the TCP connections of a deleted route', async () => {
    const port = Number(two.listeners.stream_listen?.split(':').at(-1))
    await write('POST', '/services', { name: 'raw', url: url.replace('http', 'tcp') })
    await write('POST', '/services/raw/routes', { name: 'raw', protocols: ['tcp'], destinations: [{ port }] })
    const client = connect(port, '127.0.0.1')
    client.write('GET / HTTP/1.1\r\nHost: test\r\n\r\n')
    await nextEvent(client, 'data')
    const failed = nextEvent(client, 'error')
    await write('DELETE', '/routes/raw')
    expect((await end({ route: 'raw' })).body).to.include({ connections: 1, applied: 2, nodes: 2 })
    expect((await failed)[0].code).to.equal('ECONNRESET')
  })

  it('rejects mistyped arguments and a read-only token', async () => {
    const { code, stderr } = await troop('route', 'evnts')
    expect(code).to.equal(1)
    expect(stderr).to.include('the route evnts was not found on the gateway or in its log')
    expect((await end({ consumer: '0b6f7c1e-5d0a-4c1b-9a77-2f1f0c9d3e11' })).status).to.equal(404)
    for (const body of [{}, { rout: 'events' }, { route: 'events', consumer: 'alice' }, { route: 'a\0' }])
      expect((await end(body)).status, JSON.stringify(body)).to.equal(400)
    expect((await end({ route: 'events' }, asReader)).status).to.equal(403)
  })

  it('reports a node whose worker is blocked', async () => {
    const [plugin, flag] = [join(two.dir, 'block.mjs'), join(two.dir, 'blocked')]
    await writeFile(
      plugin,
      `import { existsSync, writeFileSync } from 'node:fs'
       import { definePlugin } from 'troop'
       const flag = ${JSON.stringify(flag)}
       function access() {
         writeFileSync(flag, '')
         while (existsSync(flag)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
         return { status: 204 }
       }
       export default definePlugin({ name: 'block', phases: { access } })`,
    )
    for (const node of [one, two]) {
      const { length } = node.output
      await node.configure({ custom_plugins: [plugin] })
      node.signal('SIGHUP')
      await node.logged(/"msg":"reloaded"/, length)
    }
    await write('POST', '/services/events/routes', { name: 'block', paths: ['/block'] })
    await write('POST', '/routes/block/plugins', { name: 'block' })
    const blocked = two.call('/block')
    await until(() => existsSync(flag))
    const { body } = await end({ route: 'events' })
    await rm(flag)
    await blocked
    expect(body.lagging).to.have.length(1)
    expect(body.lagging[0]).to.include(two.clusterAddress)
  })

  it('reports a node that hangs, with exit code 3', async () => {
    const { body } = await two.ask('GET', '/cluster', undefined, asReader)
    const { name } = body.data.find(({ address }: JsonObject) => address === two.clusterAddress)
    two.signal('SIGSTOP')
    try {
      const [answer, ran] = await Promise.all([end({ route: 'events' }), troop('route', 'events')])
      expect(answer.body).to.deep.include({ applied: 1, nodes: 2, lagging: [name] })
      expect(answer.headers.get('x-troop-applied')).to.equal('1/2')
      expect(answer.headers.get('x-troop-lagging')).to.equal(name)
      expect(ran.code).to.equal(3)
      expect(ran.stderr).to.match(new RegExp(`Not yet on \\S+_${two.clusterAddress}\\.`))
    } finally {
      two.signal('SIGCONT')
    }
  })
})
