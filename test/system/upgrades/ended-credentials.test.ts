// Expired keys and logouts on a real node, beside a 0.10.0 node.
import { expect } from 'chai'
import { Upstream } from '../../../src/testing/upstream.ts'
import { filesOf } from '../../support/admin/users.ts'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, lastRelease } from '../../support/node/released-checkout.ts'
import { runProgram } from '../../support/programs/run-program.ts'

describe('credentials that have ended, beside 0.10.0', () => {
  const resources = new AsyncDisposableStack()
  let node: NodeProcess
  let old: NodeProcess

  before(async function () {
    const upstream = resources.adopt(await new Upstream().start(), (made) => made.stop())
    const database = resources.adopt(await testDatabase(), (made) => made.drop())
    const { dir } = resources.adopt(await checkOutRelease(this, lastRelease.commit), (made) => made.remove())
    const settings = { cluster: patientCluster }
    old = resources.adopt(await NodeProcess.start(database, settings, { checkout: dir }), (made) =>
      made.remove(),
    )
    node = resources.adopt(await NodeProcess.start(database, settings), (made) => made.remove())
    const routes = ['cookie', 'kong'].map((storage) => ({
      paths: [`/${storage}`],
      plugins: [
        { name: 'session', config: { storage, secret: 's'.repeat(32) } },
        { name: 'key-auth', config: { anonymous: 'guest' } },
      ],
    }))
    const keyed = { paths: ['/keyed'], plugins: [{ name: 'key-auth' }] }
    await apply({
      services: [{ name: 'shop', url: upstream.url, routes: [...routes, keyed] }],
      consumers: [{ username: 'guest' }, { username: 'bob', keyauth_credentials: [{ key: 'bob' }] }],
    })
  })
  after(() => resources.disposeAsync())

  async function apply(file: Parameters<typeof filesOf>[0]): Promise<void> {
    const { status, text } = await node.askGateway('POST', '/config/apply', filesOf(file))
    expect(status, text).to.equal(200)
  }

  const callerAt = async (at: NodeProcess, cookie: string, path = '/cookie') =>
    (await at.call(path, { headers: { cookie } })).body.headers['x-consumer-username']

  for (const issuer of ['this version', '0.10.0'])
    it(`include a cookie from ${issuer} after its logout, whose record is no session for 0.10.0`, async () => {
      const login = await (issuer === '0.10.0' ? old : node).call('/cookie?apikey=bob')
      const cookie = String(login.headers.get('set-cookie')?.split(';')[0])
      expect([await callerAt(node, cookie), await callerAt(old, cookie)]).to.deep.equal(['bob', 'bob'])
      await node.call('/cookie?session_logout', { method: 'POST', headers: { cookie } })
      expect([await callerAt(node, cookie), await callerAt(old, cookie, '/kong')]).to.deep.equal([
        'guest',
        'guest',
      ])
      expect(await old.askGateway('GET', '/sessions')).to.include({ status: 200 })
    })

  it('include a key past its expires_at on both nodes, which troop failures calls expired', async () => {
    await apply({
      consumers: [{ username: 'shop', keyauth_credentials: [{ key: 'old', expires_at: '2020-01-01' }] }],
    })
    expect(await old.call('/keyed?apikey=old')).to.include({ status: 401 })
    const { status, body } = await node.call('/keyed?apikey=old')
    expect([status, body.message]).to.deep.equal([401, 'Unauthorized'])
    const words = ['failures', '--status', '4xx', '-c', node.configPath]
    expect(await runProgram(process.execPath, troopProgram, ...words)).to.include('has expired')
  })
})
