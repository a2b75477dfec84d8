// The write guarantee on real nodes: every node has the write or is listed as lagging, even when Postgres or
// a node is unreachable.

import { join } from 'node:path'
import { expect } from 'chai'
import { SealingKey } from '../../../src/base/keyring.ts'
import { readReceipt } from '../../../src/catalog/local-copy/receipt-file.ts'
import { readCopyId } from '../../../src/node/control/token.ts'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { asReader, asWriter, type SharedCluster, sharedCluster } from '../../support/node/shared-cluster.ts'
import { noKeys } from '../../support/permissive-options.ts'
import { until } from '../../support/wait.ts'

describe('a cluster of two nodes', () => {
  let cluster: SharedCluster

  beforeEach(async () => {
    cluster = await sharedCluster()
  })

  const statusesOf = (path: string) =>
    Promise.all([cluster.one, cluster.two].map(async (node) => (await node.call(path)).status))

  it('serves a route, a plugin and a key on every node when the write returns', async () => {
    const { headers } = await cluster.addRoute('shop')
    expect([headers.get('x-troop-applied'), headers.get('x-troop-lagging')]).to.deep.equal(['2/2', null])
    expect(await statusesOf('/shop')).to.deep.equal([200, 200])
    await cluster.write('POST', '/routes/shop/plugins', { name: 'key-auth' })
    await cluster.write('POST', '/consumers', { username: 'ada' })
    expect(await statusesOf('/shop?apikey=ada')).to.deep.equal([401, 401])
    await cluster.write('POST', '/consumers/ada/key-auth', { key: 'ada' })
    expect(await statusesOf('/shop?apikey=ada')).to.deep.equal([200, 200])
    await cluster.write('DELETE', '/consumers/ada/key-auth/ada')
    expect(await statusesOf('/shop?apikey=ada')).to.deep.equal([401, 401])
  })

  it("serves an API of Kong 0.8's Admin API on every node when the write returns", async () => {
    const api = { name: 'old', request_path: '/old', upstream_url: cluster.upstream.url }
    const { headers } = await cluster.two.ask('POST', '/apis', api, asWriter)
    expect(headers.get('x-troop-applied')).to.equal('2/2')
    expect(await statusesOf('/old')).to.deep.equal([200, 200])
    await cluster.one.ask('DELETE', '/apis/old', undefined, asWriter)
    expect(await statusesOf('/old')).to.deep.equal([404, 404])
  })

  for (const [name, api] of [
    ['Kong 3', 'askGateway'],
    ['Kong 0.8', 'ask'],
  ] as const) {
    it(`hides keys from a read-only token, and rejects its writes, in the Admin API of ${name}`, async () => {
      const { two } = cluster
      const path = `/consumers/${api}/key-auth`
      await two[api]('POST', '/consumers', { username: api }, asWriter)
      const { id } = (await two[api]('POST', path, { key: 'top-secret' }, asWriter)).body
      const read = await two[api]('GET', path, undefined, asReader)
      expect(read.text).to.include(id).and.not.include('top-secret')
      expect((await two[api]('POST', path, {}, asReader)).status).to.equal(403)
      expect((await two[api]('GET', path)).status).to.equal(401)
    })
  }

  it('shows through commands that the nodes are alive, reach each other and agree', async () => {
    const position = Number((await cluster.addRoute('agreed')).headers.get('x-troop-position'))
    expect(await cluster.troop('cluster', 'members')).to.match(/^(\S+ +127\.0\.0\.1:\d+ +alive .+\n){2}$/)
    const { members } = JSON.parse(await cluster.troop('cluster', 'positions', '--json'))
    expect(members).to.have.length(2)
    for (const member of members) expect(member).to.include({ applied: position, lag: 0 })
    expect(await cluster.troop('cluster', 'reachability')).to.include('[OK]')
    expect(await cluster.troop('cluster', 'verify')).to.include('[OK]')
  })

  it('generates a keyring key, and refuses to activate a key that the nodes lack', async () => {
    const { stdout: key, stderr } = await cluster.line.run(['keyring', 'generate'])
    const { id } = new SealingKey(key)
    expect(key).to.match(/^\S{44}\n$/)
    expect(stderr).to.include(id).and.not.include(key.trim())
    const refused = await cluster.line.run(['keyring', 'activate', id, '--yes', '-c', cluster.one.configPath])
    expect([refused.code, refused.stderr.includes(`${id} is missing on`)]).to.deep.equal([1, true])
    expect(await cluster.troop('keyring', 'list')).to.include('No key is active')
  })

  it('adds a user whose token works on the other node until the user is removed', async () => {
    const printed = await cluster.troop('users', 'add', 'leaver', '--role', 'read-only', '--ttl', '90d')
    expect(printed).to.match(/^\S{32,}\n$/)
    const asUser = { authorization: `Bearer ${printed.trim()}` }
    const read = async () => (await cluster.two.askGateway('GET', '/services', undefined, asUser)).status
    expect(await read()).to.equal(200)
    expect(await cluster.troop('users', 'list')).to.match(/^leaver +read-only +enabled +in (89|90) days/m)
    expect(await cluster.troop('users', 'remove', 'leaver')).to.include('2 of 2 nodes refuse the token')
    expect(await read()).to.equal(401)
  })

  it('replaces the cluster key on both nodes', async () => {
    const readKey = () => cluster.database.query('select secret from cluster')
    const before = await readKey()
    expect((await cluster.troop('cluster', 'rotate-key')).match(/has the new key/g)).to.have.length(2)
    expect(await readKey()).to.not.deep.equal(before)
    const { headers } = await cluster.write('POST', '/consumers', { username: 'rekeyed' })
    expect(headers.get('x-troop-applied')).to.equal('2/2')
  })

  it('lists a killed node as lagging until it is removed, and the node has the missed write after it restarts', async () => {
    const { two } = cluster
    await cluster.addRoute('missed')
    two.signal('SIGKILL')
    await two.ended()
    const { headers } = await cluster.write('DELETE', '/routes/missed')
    const name = String(headers.get('x-troop-lagging'))
    expect(headers.get('x-troop-applied')).to.equal('1/2')
    expect(name).to.include(two.clusterAddress)
    expect(await cluster.troop('cluster', 'force-leave', name)).to.include(`${name} has left the cluster`)
    expect((await cluster.addRoute('alone')).headers.get('x-troop-applied')).to.equal('1/1')
    await cluster.revive()
    expect(await statusesOf('/missed')).to.deep.equal([404, 404])
    expect(await statusesOf('/alone')).to.deep.equal([200, 200])
  })

  it('restarts a node without Postgres, which serves from its local copy and rejects a revoked key', async () => {
    const { two } = cluster
    await cluster.addRoute('kept')
    await cluster.write('POST', '/routes/kept/plugins', { name: 'key-auth' })
    await cluster.write('POST', '/consumers', { username: 'bob' })
    for (const key of ['good', 'revoked']) await cluster.write('POST', '/consumers/bob/key-auth', { key })
    await until(() => hasLease(two))
    await cluster.write('DELETE', '/consumers/bob/key-auth/revoked')
    cluster.wire.onRequest = (_, connection) => connection.cut()
    try {
      cluster.wire.cut()
      two.signal('SIGKILL')
      await two.ended()
      await two.launch()
      expect(await statusesOf('/kept?apikey=good')).to.deep.equal([200, 200])
      expect(await statusesOf('/kept?apikey=revoked')).to.deep.equal([401, 401])
      expect((await two.askGateway('POST', '/consumers', { username: 'eve' }, asWriter)).status).to.equal(503)
    } finally {
      cluster.wire.onRequest = () => {}
    }
    await two.logged(/the start from the local copy is completed/)
    expect((await two.askGateway('POST', '/consumers', { username: 'eve' }, asWriter)).status).to.equal(201)
  })

  /** A node starts from its copy only with a lease for its current generation (registration number). */
  async function hasLease(node: NodeProcess): Promise<boolean> {
    const { receiptFile, controlFile } = workingDirAt(join(node.dir, 'work'))
    const { leaseEndsAt, registration } =
      (await readReceipt(receiptFile, await readCopyId(controlFile), noKeys())) ?? {}
    const current = `select from nodes where status = 'alive' and name = $1 and life = $2`
    const rows = await cluster.database.query(current, [registration?.name, registration?.life])
    return Boolean(leaseEndsAt) && rows.length === 1
  }
})
