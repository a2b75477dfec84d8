// Tests each path by which a change reaches a node on its own: the cluster converges even if all other paths
// are broken.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { until } from '../../support/wait.ts'

/** An interval so long that polling the head of the log plays no part. */
const never = '1h'
const key = (byte: number) => Buffer.alloc(32, byte).toString('base64')

describe('change delivery to other nodes', () => {
  let group: NodeGroup

  beforeEach(async () => {
    group = await NodeGroup.make()
  })
  afterEach(() => group.remove())

  /** Starts two nodes. `settings` override the defaults for the second node. */
  const pair = async (settings: JsonObject, second: JsonObject = {}) => {
    const one = await group.start({ cluster: settings })
    const two = await group.start({ cluster: { ...settings, ...second } })
    return [one, two] as const
  }
  const addService = (node: NodeProcess) =>
    node.askGateway('POST', '/services', { name: 'shop', url: group.upstream.url })
  const addRoute = (node: NodeProcess, name: string) =>
    node.askGateway('POST', '/services/shop/routes', { name, paths: [`/${name}`] })
  /** Adds routes through one node and calls them through the other, until each is served. */
  const travels = async (from: NodeProcess, to: NodeProcess) => {
    await addService(from)
    for (let i = 0; i < 5; i++) {
      expect((await addRoute(from, `${i}-route`)).status).to.equal(201)
      await until(async () => (await to.call(`/${i}-route`)).status === 200)
    }
  }

  it('delivers a change by push without notifications', async () => {
    await group.silence()
    const [one, two] = await pair({ ...patientCluster, heartbeat_interval: never })
    await until(async () => (await one.ask('GET', '/cluster?status=alive')).body.total === 2)
    await addService(one)
    for (let i = 0; i < 20; i++) {
      const written = await addRoute(i % 2 ? one : two, `${i}-route`)
      expect(written.headers.get('x-troop-applied')).to.equal('2/2')
      expect((await (i % 2 ? two : one).call(`/${i}-route`)).status).to.equal(200)
    }
  })

  it('delivers a change by notification without connections between nodes', async () => {
    const [one, two] = await pair({ heartbeat_interval: never, encrypt: key(1) }, { encrypt: key(2) })
    await travels(one, two)
    await addRoute(two, 'last').then(({ headers }) => expect(headers.get('x-troop-applied')).to.equal('1/2'))
  })

  it('delivers a change by reading the log, without connections and notifications', async () => {
    await group.silence()
    const [one, two] = await pair({ heartbeat_interval: '200ms', encrypt: key(1) }, { encrypt: key(2) })
    await travels(one, two)
  })

  it('reports the writing node as lagging if it loses the datastore right after the commit @slow', async () => {
    const { database } = group
    const wire = await TcpProxy.to(database.host, database.port)
    try {
      const node = await NodeProcess.start({ ...database, port: wire.port })
      group.nodes.push(node)
      await addService(node)
      await addRoute(node, 'shop')
      await node.askGateway('POST', '/routes/shop/plugins', { name: 'key-auth' })
      await node.askGateway('POST', '/consumers', { username: 'bob' })
      await node.logged(/local copy is complete/)
      const [{ name }] = (await node.ask('GET', '/cluster')).body.data
      let isCommitted = false
      wire.onRequest = (data, connection) => {
        if (isCommitted) connection.cut()
        isCommitted ||= data.includes('set constraints all immediate')
      }
      // The commit does not return an event of this size, so the writer must read the log.
      const large = { key: 'new', tags: Array.from({ length: 1000 }, (_, i) => `tag-${i}`) }
      const { status, headers } = await node.askGateway('POST', '/consumers/bob/key-auth', large)
      expect([status, headers.get('x-troop-applied')]).to.deep.equal([201, '0/1'])
      expect((await node.call('/shop?apikey=new')).status, 'an unknown key').to.equal(401)
      expect(headers.get('x-troop-lagging')).to.equal(name)
      wire.onRequest = () => {}
      await until(async () => (await node.call('/shop?apikey=new')).status === 200)
    } finally {
      await wire.stop()
    }
  })

  it("delivers a change to a node that can't reach the datastore", async () => {
    const { database } = group
    const wire = await TcpProxy.to(database.host, database.port)
    try {
      const one = await group.start()
      const cut = await NodeProcess.start({ ...database, port: wire.port })
      group.nodes.push(cut)
      await until(async () => (await one.ask('GET', '/cluster?status=alive')).body.total === 2)
      await addService(one)
      await addRoute(one, 'before')
      expect((await cut.call('/before')).status).to.equal(200)
      wire.isolate()
      for (let i = 0; i < 10; i++) {
        const written = await one.askGateway('PATCH', '/services/shop', { path: `/v${i}` })
        expect(written.headers.get('x-troop-applied')).to.equal('2/2')
        expect((await cut.call('/before')).body.url, 'as it was changed').to.include(`/v${i}`)
      }
      const confirmed = async (path: string, body: JsonObject) =>
        expect((await one.askGateway('POST', path, body)).headers.get('x-troop-applied'), path).to.equal(
          '2/2',
        )
      await confirmed('/services', { name: 'new', url: group.upstream.url })
      await confirmed('/services/new/routes', { name: 'new', paths: ['/new'] })
      expect((await cut.call('/new')).status, 'a new route').to.equal(200)
      await confirmed('/routes/new/plugins', { name: 'key-auth' })
      await confirmed('/consumers', { username: 'bob' })
      await confirmed('/consumers/bob/key-auth', { key: 'new' })
      expect((await cut.call('/new')).status).to.equal(401)
      expect((await cut.call('/new?apikey=new')).status, 'a new key').to.equal(200)
      expect((await addRoute(cut, 'refused')).status).to.equal(503)
    } finally {
      await wire.stop()
    }
  })
})
