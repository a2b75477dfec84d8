// Each of the ways by which a change comes to a node, alone: whatever else is broken, it converges.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { until } from '../../support/wait.ts'

/** So long that no read of the head takes part. */
const never = '1h'
const key = (byte: number) => Buffer.alloc(32, byte).toString('base64')

describe('change delivery to other nodes', () => {
  let group: NodeGroup

  beforeEach(async () => {
    group = await NodeGroup.make()
  })
  afterEach(() => group.remove())

  /** Two nodes; the second has `settings` over the first one's. */
  const pair = async (settings: JsonObject, second: JsonObject = {}) => {
    const one = await group.start({ cluster: settings })
    const two = await group.start({ cluster: { ...settings, ...second } })
    return [one, two] as const
  }
  const addApi = (node: NodeProcess, name: string) =>
    node.ask('POST', '/apis', { name, request_path: `/${name}`, upstream_url: group.upstream.url })
  /** Adds APIs through one node and calls them through the other, until each is there. */
  const travels = async (from: NodeProcess, to: NodeProcess) => {
    for (let i = 0; i < 5; i++) {
      expect((await addApi(from, `api-${i}`)).status).to.equal(201)
      await until(async () => (await to.call(`/api-${i}`)).status === 200)
    }
  }

  it('delivers a change by push without notifications', async () => {
    await group.silence()
    const [one, two] = await pair({ ...patientCluster, heartbeat_interval: never })
    await until(async () => (await one.ask('GET', '/cluster?status=alive')).body.total === 2)
    for (let i = 0; i < 20; i++) {
      const written = await addApi(i % 2 ? one : two, `api-${i}`)
      expect(written.headers.get('x-troop-applied')).to.equal('2/2')
      expect((await (i % 2 ? two : one).call(`/api-${i}`)).status).to.equal(200)
    }
  })

  it('delivers a change by notification without connections between nodes', async () => {
    const [one, two] = await pair({ heartbeat_interval: never, encrypt: key(1) }, { encrypt: key(2) })
    await travels(one, two)
    await addApi(two, 'last').then(({ headers }) => expect(headers.get('x-troop-applied')).to.equal('1/2'))
  })

  it('delivers a change by reading the log, without connections and notifications', async () => {
    await group.silence()
    const [one, two] = await pair({ heartbeat_interval: '200ms', encrypt: key(1) }, { encrypt: key(2) })
    await travels(one, two)
  })

  it('names the writer as lagging if it loses the datastore right after the commit @slow', async () => {
    const { database } = group
    const wire = await TcpProxy.to(database.host, database.port)
    try {
      const node = await NodeProcess.start({ ...database, port: wire.port })
      group.nodes.push(node)
      await addApi(node, 'shop')
      await node.ask('POST', '/apis/shop/plugins', { name: 'key-auth' })
      await node.ask('POST', '/consumers', { username: 'bob' })
      await node.logged(/local copy is complete/)
      const [{ name }] = (await node.ask('GET', '/cluster')).body.data
      let isCommitted = false
      wire.onRequest = (data, connection) => {
        if (isCommitted) connection.cut()
        isCommitted ||= data.includes('set constraints all immediate')
      }
      const { status, headers } = await node.ask('POST', '/consumers/bob/key-auth', { key: 'new' })
      expect([status, headers.get('x-troop-applied')]).to.deep.equal([201, '0/1'])
      expect((await node.call('/shop?apikey=new')).status, 'an unknown key').to.equal(403)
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
      await addApi(one, 'before')
      expect((await cut.call('/before')).status).to.equal(200)
      wire.isolate()
      for (let i = 0; i < 10; i++) {
        const written = await one.ask('PATCH', '/apis/before', {
          upstream_url: `${group.upstream.url}/v${i}`,
        })
        expect(written.headers.get('x-troop-applied')).to.equal('2/2')
        expect((await cut.call('/before')).body.url, 'as it was changed').to.include(`/v${i}`)
      }
      const confirmed = async (path: string, body: JsonObject) =>
        expect((await one.ask('POST', path, body)).headers.get('x-troop-applied'), path).to.equal('2/2')
      await confirmed('/apis', { name: 'new', request_path: '/new', upstream_url: group.upstream.url })
      expect((await cut.call('/new')).status, 'a new API').to.equal(200)
      await confirmed('/apis/new/plugins', { name: 'key-auth' })
      await confirmed('/consumers', { username: 'bob' })
      await confirmed('/consumers/bob/key-auth', { key: 'new' })
      expect((await cut.call('/new')).status).to.equal(401)
      expect((await cut.call('/new?apikey=new')).status, 'a new key').to.equal(200)
      expect(
        (await cut.ask('POST', '/apis', { name: 'x', request_path: '/x', upstream_url: 'http://a' })).status,
      ).to.equal(503)
    } finally {
      await wire.stop()
    }
  })
})
