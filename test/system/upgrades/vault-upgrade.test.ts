// The released version 0.2.0 alongside this version: it would mistake a vault reference for the secret
// itself.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, type ReleasedCheckout, releases } from '../../support/node/released-checkout.ts'
import { signedToken } from '../../support/plugins/token.ts'

const reference = '{vault://env/shop-secret}'

describe('version 0.2.0 in a cluster with this version', () => {
  let release: ReleasedCheckout
  let group: NodeGroup
  let older: NodeProcess
  let current: NodeProcess

  before(async function () {
    release = await checkOutRelease(this, releases['0.2.0'])
    group = await NodeGroup.make()
    await group.database.query('drop schema public cascade; create schema public')
    older = await NodeProcess.prepare(group.database, { cluster: patientCluster }, { checkout: release.dir })
    group.nodes.push(older)
    await older.launch()
    await write(older, 'POST', '/services', { name: 'shop', url: group.upstream.url })
    await write(older, 'POST', '/services/shop/routes', { paths: ['/shop'] })
    await write(older, 'POST', '/plugins', { name: 'jwt' })
    await write(older, 'POST', '/consumers', { username: 'bob' })
    await write(older, 'POST', '/consumers/bob/jwt', { key: 'stored', secret: reference })
    await write(older, 'POST', '/consumers', { username: 'gone' })
    await write(older, 'POST', '/consumers/gone/jwt', { key: 'gone', secret: 'former' })
    await write(older, 'POST', '/services/shop/routes', { name: 'gone', paths: ['/gone'] })
    await write(older, 'DELETE', '/routes/gone')
    await write(older, 'DELETE', '/consumers/gone')
    process.env.SHOP_SECRET = 'sesame'
    current = await group.start()
  })
  after(async () => {
    delete process.env.SHOP_SECRET
    await group?.remove()
    await release?.remove()
  })

  const write = async (node: NodeProcess, method: string, path: string, body?: JsonObject) => {
    const { status, text } = await node.askGateway(method, path, body)
    expect(status, text).to.be.below(300)
  }
  const stopOlder = async () => {
    older.signal('SIGTERM')
    expect(await older.ended()).to.equal(0)
  }
  const statusOf = async (iss: string, secret: string) =>
    (await current.call(`/shop?jwt=${signedToken({ iss }, secret)}`)).status
  const file = `_format_version: "3.0"
consumers:
- username: ann
  jwt_secrets: [{key: anns, secret: "${reference}"}]`
  const apply = () =>
    current.askGateway('POST', '/config/apply', { files: [{ name: 'kong.yml', text: file }] })

  it('has its changes shown and undone after the upgrade, on both nodes', async () => {
    const [deletion] = (await current.askGateway('GET', '/history?entity=consumer&name=gone')).body.data
    expect(deletion).to.include({ actor: 'admin-api 127.0.0.1', rows: 2 })
    const request = {
      position: deletion.first - 1,
      until: deletion.position,
      allow_opening: true,
      timeout_ms: 60_000,
    }
    const { body } = await current.askGateway('POST', '/config/undo', request)
    expect(body).to.include({ outcome: 'saved', create: 3, applied: 2 })
    const path = `/gone?jwt=${signedToken({ iss: 'gone' }, 'former')}`
    for (const node of [older, current]) expect((await node.call(path)).status).to.equal(200)
  })

  it('has its datastore migrated with a vault reference in it, and restarts afterwards', async () => {
    expect([await statusOf('stored', 'sesame'), await statusOf('stored', reference)]).to.deep.equal([
      200, 401,
    ])
    await stopOlder()
    await older.launch()
    await write(older, 'POST', '/consumers/bob/jwt', { key: 'plain', secret: 'plain' })
  })

  it('prevents a new vault reference from being written, through either node or by a file', async () => {
    const [{ name }] = await group.database.query(`select name from nodes where version = '0.2.0'`)
    for (const { status, text } of [
      await current.askGateway('POST', '/consumers/bob/hmac-auth', { username: 'bobs', secret: reference }),
      await current.askGateway('PATCH', '/jwts/plain', { secret: reference }),
      await older.askGateway('POST', '/consumers/bob/jwt', { secret: reference }),
      await apply(),
    ]) {
      expect(status, text).to.equal(409)
      expect(text).to.include('a vault reference as the secret').and.include(name)
    }
  })

  it('refuses to start after the first new vault reference, and starts again once the last one is deleted', async () => {
    await stopOlder()
    const { status, text } = await apply()
    expect(status, text).to.equal(200)
    expect(await statusOf('anns', 'sesame')).to.equal(200)
    expect(await older.launch().catch(String)).to.include('0.3.0')
    await write(current, 'DELETE', '/consumers/ann')
    await write(current, 'DELETE', '/jwts/stored')
    await older.launch()
    await write(older, 'DELETE', '/jwts/plain')
  })
})
