// A sponsor (a control plane that vouches for a new data plane) is the only node that is cut off from
// Postgres while another control plane writes. No write may report success on all nodes while the sponsored
// data plane serves older data. The tests build on each other.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { kongDatabase } from '../../support/node/kong-database.ts'
import { type NodeProcess, patientCluster, patientPostgres } from '../../support/node/node-process.ts'
import { linkAddress, Planes } from '../../support/node/planes.ts'
import { applyToAll, nameOf, untilCurrent, untilResumable } from '../../support/node/remote-planes.ts'
import { troopOn } from '../../support/node/sponsoring.ts'
import { eventually, until } from '../../support/wait.ts'

const keys = Array.from({ length: 500 }, (_, n) => `key-${n}`)
/** Many of the writes wait for this time. */
const cluster = { ...patientCluster, ack_timeout: '2s' }

describe('writes while the control plane that sponsors a data plane is cut off from Postgres', () => {
  const resources = new AsyncDisposableStack()
  const unrevoked = [...keys]
  let planes: Planes
  let writer: NodeProcess
  let sponsor: NodeProcess
  let dataPlane: NodeProcess
  let toPostgres: TcpProxy
  let link: TcpProxy

  before(async () => {
    planes = resources.adopt(await Planes.make(), (made) => made.remove())
    const { host, port, user, password, database } = planes.group.database
    toPostgres = resources.adopt(await TcpProxy.to(host, port), (made) => made.stop())
    const postgres = {
      host,
      port: toPostgres.port,
      user,
      password,
      database,
      ...patientPostgres,
      connect_timeout: '2s',
      query_timeout: '2s',
    }
    writer = await planes.startControlPlane({ cluster })
    await applyToAll(writer, {
      services: [{ name: 'shop', url: planes.group.upstream.url, routes: [{ paths: ['/'] }] }],
      plugins: [{ name: 'key-auth' }],
      consumers: [{ username: 'ada', keyauth_credentials: keys.map((key) => ({ key })) }],
    })
    sponsor = await planes.startControlPlane({ cluster, postgres })
    await untilCurrent(writer, 2)
    await untilResumable(sponsor)
    const linkPort = Number(linkAddress(sponsor).split(':')[1])
    link = resources.adopt(await TcpProxy.to('127.0.0.1', linkPort), (made) => made.stop())
    cut(toPostgres)
    dataPlane = await planes.startDataPlane([`127.0.0.1:${link.port}`])
    // A request of the test then reaches the data plane before a push that the write did not await.
    link.delayMs = 25
  })
  after(() => resources.disposeAsync())

  const statusOf = async (key: string) => (await dataPlane.call(`/?apikey=${key}`)).status

  /** Revokes a key, and checks the write guarantee. Returns the nodes that the response lists as lagging. */
  async function revoke(): Promise<{ key: string; lagging: string[] }> {
    const key = String(unrevoked.pop())
    expect(await statusOf(key)).to.equal(200)
    const { status, headers } = await writer.askGateway('DELETE', `/key-auths/${key}`)
    expect(status).to.equal(204)
    const lagging = headers.get('x-troop-lagging')?.split(/, */) ?? []
    if (lagging.length === 0) expect(await statusOf(key), key).to.equal(401)
    return { key, lagging }
  }

  async function expectSponsorNamed(): Promise<void> {
    const { key, lagging } = await revoke()
    expect([lagging, await statusOf(key)]).to.deep.equal([[await nameOf(sponsor)], 200])
  }

  async function untilWritesSucceed(): Promise<void> {
    await until(async () => (await revoke()).lagging.length === 0)
    for (const key of keys.slice(unrevoked.length)) expect(await statusOf(key), key).to.equal(401)
  }

  async function membersOfWriter(): Promise<JsonObject[]> {
    const members = JSON.parse(await troopOn(writer, 'cluster', 'members', '--json'))
    return members.filter(({ role }: JsonObject) => role === 'data_plane')
  }

  it('reach the data plane before they return', async () => {
    await untilWritesSucceed()
    for (let n = 0; n < 20; n++) await revoke()
    expect(await planes.group.database.query(`select from nodes where role = 'data_plane'`)).to.deep.equal([])
  })

  it('come from a control plane that lists the data plane', async () => {
    const [name, sponsorName] = [await nameOf(dataPlane), await nameOf(sponsor)]
    const [member] = await membersOfWriter()
    expect(member).to.include({ name, sponsor: sponsorName, status: 'alive', lag: 0 })
    expect(member?.address).to.match(/^[\d.]+$/)
    const { data } = (await writer.askGateway('GET', '/clustering/data-planes')).body
    expect(data).to.have.lengthOf(1)
    expect(data[0]).to.deep.include({ ip: member?.address, troop: { name, version: member?.version } })
  })

  it('list the sponsor as lagging while the data plane is paused', async () => {
    const key = unrevoked.pop()
    dataPlane.signal('SIGSTOP')
    const { headers } = await writer.askGateway('DELETE', `/key-auths/${key}`)
    dataPlane.signal('SIGCONT')
    expect(headers.get('x-troop-lagging')).to.equal(await nameOf(sponsor))
    await untilWritesSucceed()
  })

  it('list the sponsor as lagging while the data plane is cut off', async () => {
    cut(link)
    await expectSponsorNamed()
    expect((await membersOfWriter())[0]).to.include({ status: 'failed', sponsor: await nameOf(sponsor) })
    const asked = await writer.askGateway('PUT', '/debug/cluster/log-level/info')
    expect(asked.headers.get('x-troop-lagging')).to.equal(await nameOf(dataPlane))
  })

  for (const signal of ['SIGKILL', 'SIGQUIT'] as const)
    it(`list the sponsor as lagging after ${signal}, and after its restart`, async () => {
      await untilResumable(sponsor)
      sponsor.signal(signal)
      await sponsor.ended()
      await expectSponsorNamed()
      await sponsor.launch()
      await untilCurrent(writer, 2)
      await expectSponsorNamed()
    })

  it('succeed once the link is back', async () => {
    link.reconnect()
    await untilWritesSucceed()
  })

  it('list the data plane itself as lagging once the sponsor has registered it', async () => {
    cut(link)
    toPostgres.reconnect()
    await sponsor.logged(/the start from the local copy is completed/)
    await untilCurrent(writer, 2)
    const { key, lagging } = await revoke()
    expect([lagging, await statusOf(key)]).to.deep.equal([[await nameOf(dataPlane)], 200])
    link.reconnect()
    await dataPlane.logged(/the start from the local copy is completed/)
    await untilWritesSucceed()
    dataPlane.signal('SIGQUIT')
    await dataPlane.ended()
  })

  it('include an import from Kong, which waits although the sponsor has reached Postgres again', async () => {
    const { host, port, user, password, database } = resources.adopt(await kongDatabase('3.9'), (made) =>
      made.drop(),
    )
    await untilResumable(sponsor)
    cut(toPostgres)
    dataPlane = await planes.startDataPlane([`127.0.0.1:${link.port}`])
    cut(link)
    const head = async () => (await writer.askGateway('GET', '/cluster')).body.head
    const before = await head()
    const from = `postgres://${user}:${password}@${host}:${port}/${database}`
    const imported = troopOn(writer, 'config', 'import-kong', '--from', from, '--replace', '--timeout', '15s')
    await Promise.race([imported, until(async () => (await head()) > before)])
    toPostgres.reconnect()
    const output = await imported
    expect(output).to.include(await nameOf(dataPlane))
    expect(await statusOf('key-0')).to.equal(200)
    link.reconnect()
    await eventually(async () => expect(await statusOf('key-0')).to.equal(404))
  })
})

function cut(wire: TcpProxy): void {
  wire.cut()
  wire.isolate()
}
