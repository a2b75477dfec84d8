// `status_listen` through the lifecycle of one node: it waits for Postgres, serves, and drains.
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { troopOn } from '../../support/node/sponsoring.ts'
import { nextEvent, until } from '../../support/wait.ts'

describe('status_listen', () => {
  let database: TestDatabase
  let wire: TcpProxy
  let node: NodeProcess

  before(async () => {
    database = await testDatabase()
    wire = await TcpProxy.to(database.host, database.port)
    const { user, password } = database
    node = await NodeProcess.prepare(
      { host: '127.0.0.1', port: wire.port, user, password, database: database.database },
      { status_listen: '127.0.0.1:0', admin_api_token: 'secret', proxy: { drain_delay: '1h' } },
    )
  })
  after(async () => {
    await node?.remove()
    await wire?.stop()
    await database?.drop()
  })

  /** Sends a request as a probe does: with a service name as the host, and without a token. */
  async function ask(path: string, method = 'GET'): Promise<{ status: number | undefined; body: string }> {
    const [, address] = /status_listen\.+(\S+)/.exec(node.output) ?? []
    const sent = request(`http://${address}${path}`, {
      method,
      headers: { host: 'troop.prod.svc' },
      agent: false,
    })
    const [response] = (await nextEvent(sent.end(), 'response')) as [IncomingMessage]
    return { status: response.statusCode, body: await text(response) }
  }

  const statuses = (paths = ['/health', '/ready', '/status/ready', '/status', '/metrics']) =>
    Promise.all(paths.map(async (path) => (await ask(path)).status))

  it('responds to probes and exposes no Admin API, while the node waits for Postgres, serves and drains', async () => {
    wire.onRequest = (_data, connection) => connection.cut()
    const started = node.launch()
    await node.logged(/Waiting for Postgres/)
    expect(await statuses()).to.deep.equal([200, 503, 503, 503, 503])
    expect((await ask('/ready')).body)
      .to.contain('waits for Postgres')
      .and.not.contain(database.user)
    expect(await troopOn(node, 'status', '--json'))
      .to.contain('"waiting"')
      .and.not.contain('"sponsor"')

    wire.onRequest = () => {}
    await started
    await until(async () => (await ask('/ready')).status === 200)
    expect(await statuses()).to.deep.equal([200, 200, 200, 200, 200])
    expect(JSON.parse((await ask('/status')).body)).to.have.keys('memory', 'server', 'database')
    expect((await ask('/metrics')).body).to.contain('# TYPE troop_')
    expect(await statuses(['/', '/services', '/config', '/cluster'])).to.deep.equal([404, 404, 404, 404])
    expect((await ask('/health', 'DELETE')).status).to.equal(405)
    expect((await node.askGateway('GET', '/status/ready')).status).to.equal(200)

    node.signal('SIGQUIT')
    await node.logged(/"msg":"draining"/)
    expect(await statuses()).to.deep.equal([200, 503, 503, 200, 200])
    node.signal('SIGQUIT')
    expect(await node.ended()).to.equal(0)
    expect(node.output).not.to.contain('admin request failed')
  })
})
