// A data plane that loses its link, and then the database behind it. The tests build on each other.
import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { CommandLine } from '../../support/cli/command-line.ts'
import { type NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { linkAddress } from '../../support/node/planes.ts'
import {
  applyToAll,
  nameOf,
  RemotePlanes,
  untilCurrent,
  untilResumable,
  writeToAll,
} from '../../support/node/remote-planes.ts'
import { onHost } from '../../support/programs/namespaces.ts'
import { eventually } from '../../support/wait.ts'

describe('a data plane with a local copy', () => {
  let far: RemotePlanes
  let controlPlane: NodeProcess
  let dataPlane: NodeProcess

  before(async function () {
    far = await RemotePlanes.make(this, 1)
    controlPlane = await far.planes.startControlPlane()
    dataPlane = await far.startDataPlane(controlPlane)
    await untilCurrent(controlPlane, 2)
    const keyauth_credentials = ['unused', 'revoked', 'late', 'kept', 'cloned', 'missed'].map((key) => ({
      key,
    }))
    await applyToAll(controlPlane, {
      services: [{ name: 'shop', url: far.upstreamUrl, routes: [{ paths: ['/'] }] }],
      plugins: [{ name: 'key-auth' }],
      consumers: [{ username: 'ada', keyauth_credentials }],
    })
  })
  after(() => far?.remove())

  const statuses = (...keys: readonly string[]) =>
    Promise.all(keys.map(async (key) => (await dataPlane.call(`/?apikey=${key}`)).status))
  const readiness = async () => (await controlPlane.askGateway('GET', '/ready')).status

  async function killAndRestart(): Promise<void> {
    dataPlane.signal('SIGKILL')
    await dataPlane.revive()
    expect(dataPlane.output).to.include('the node serves from its local copy')
  }

  /** The delay of the link keeps the node from getting further before the link falls silent. */
  async function launchUntilSilent(line: RegExp): Promise<void> {
    const wire = far.wireOf(dataPlane)
    wire.delayMs = 200
    const launched = dataPlane.launch()
    await Promise.race([launched, dataPlane.logged(line)])
    wire.isolate()
    wire.delayMs = 0
    await launched
    expect(dataPlane.output).to.match(line).and.include('the node serves from its local copy')
  }

  it('accepts an unused key and rejects a revoked one after a network cut, a kill and a restart', async () => {
    expect(await statuses('revoked')).to.deep.equal([200])
    await writeToAll(controlPlane, 'DELETE /consumers/ada/key-auth/revoked')
    await untilResumable(dataPlane)
    await far.cutOff(dataPlane)
    await killAndRestart()
    expect(await statuses('unused', 'revoked', 'unknown')).to.deep.equal([200, 401, 401])
  })

  it('is listed as lagging by a write while it is cut off, and has that write when its link is back', async () => {
    const { headers } = await controlPlane.askGateway('DELETE', '/consumers/ada/key-auth/late')
    expect(headers.get('x-troop-lagging')).to.include('data-plane')
    far.wireOf(dataPlane).reconnect()
    await dataPlane.logged(/the start from the local copy is completed/)
    await untilCurrent(controlPlane, 2)
    expect(await statuses('late', 'unused')).to.deep.equal([401, 200])
    await writeToAll(controlPlane, 'DELETE /consumers/ada/key-auth/unused')
    expect(await statuses('unused')).to.deep.equal([401])
  })

  it('serves if its link falls silent just after its registration, and after one more restart', async () => {
    const wire = far.wireOf(dataPlane)
    const name = await nameOf(dataPlane)
    await untilResumable(dataPlane)
    dataPlane.signal('SIGKILL')
    await dataPlane.ended()
    const { headers } = await controlPlane.askGateway('DELETE', '/consumers/ada/key-auth/missed')
    expect(headers.get('x-troop-lagging')).to.equal(name)
    await launchUntilSilent(/registered/)
    expect(await statuses('kept', 'revoked')).to.deep.equal([200, 401])
    await killAndRestart()
    expect(await statuses('kept', 'revoked')).to.deep.equal([200, 401])

    wire.reconnect()
    await dataPlane.logged(/the start from the local copy is completed/)
    await untilCurrent(controlPlane, 2)
    expect(await statuses('kept', 'missed')).to.deep.equal([200, 401])
    expect(await nameOf(dataPlane)).to.equal(name)
  })

  it('serves if it must load everything at its start, and its link falls silent then', async () => {
    await untilResumable(dataPlane)
    dataPlane.signal('SIGKILL')
    await dataPlane.ended()
    await far.planes.group.database.query(`
      insert into gateway_consumers (id, created_at, updated_at, username)
      select md5(n::text)::uuid, 0, 0, 'c' || n from generate_series(1, 4000) n`)
    await launchUntilSilent(/too-big.*catalog loads/)
    expect(await statuses('kept', 'revoked')).to.deep.equal([200, 401])
    await killAndRestart()
    expect(await statuses('kept', 'revoked')).to.deep.equal([200, 401])

    far.wireOf(dataPlane).reconnect()
    await dataPlane.logged(/the start from the local copy is completed/)
    await untilCurrent(controlPlane, 2)
    expect(await statuses('kept', 'revoked')).to.deep.equal([200, 401])
  })

  it('stays counted while it is cut off and a machine from its image starts', async () => {
    await untilResumable(dataPlane)
    await far.cutOff(dataPlane)
    const clone = await far.planes.prepareDataPlane([controlPlane], {}, { through: onHost('clone+1') })
    for (const file of ['node-name', 'control.json', 'copy'])
      await cp(join(dataPlane.dir, 'work', file), join(clone.dir, 'work', file), { recursive: true })
    await clone.launch()
    const { headers } = await controlPlane.askGateway('DELETE', '/consumers/ada/key-auth/cloned')
    expect(headers.get('x-troop-applied')).to.equal('2/3')
    expect(headers.get('x-troop-lagging')).to.equal(await nameOf(dataPlane))
    expect(await nameOf(clone)).to.match(/^clone-1_data-plane_/)
    expect((await clone.call('/?apikey=cloned')).status).to.equal(401)

    far.wireOf(dataPlane).reconnect()
    await untilCurrent(controlPlane, 3)
    clone.signal('SIGTERM')
    await clone.ended()
  })

  it('keeps its copy when a new control plane runs on an empty database, and that control plane accepts no changes', async () => {
    const data_plane_listen = linkAddress(controlPlane)
    await untilResumable(dataPlane)
    await controlPlane.remove()
    await far.planes.group.database.query('drop schema public cascade; create schema public')
    controlPlane = await far.planes.startControlPlane({ cluster: { ...patientCluster, data_plane_listen } })
    await eventually(async () => expect(await readiness()).to.equal(503))
    const { status, text } = await controlPlane.askGateway('POST', '/routes', { paths: ['/new'] })
    expect(`${status} ${text}`).to.match(/^503 .*another cluster.*troop migrations up.*nothing was changed/)
    expect(await statuses('kept', 'revoked')).to.deep.equal([200, 401])
    await killAndRestart()
    expect(await statuses('kept', 'revoked')).to.deep.equal([200, 401])
    expect(await readiness()).to.equal(503)
  })

  it('follows the empty database once a person has run troop migrations up', async () => {
    await using resources = new AsyncDisposableStack()
    const line = resources.adopt(await CommandLine.on(far.planes.group.database), (made) => made.remove())
    const { code, stderr } = await line.troop('migrations', 'up')
    expect(code, stderr).to.equal(0)
    await eventually(async () => expect(await readiness()).to.equal(200))
    // No write has returned in the new history, so nothing has waited for the data plane.
    await eventually(async () => expect(await statuses('kept')).to.deep.equal([404]))
    await untilCurrent(controlPlane, 2)
    // These writes may list the data plane as lagging, since it is still registering again for the other
    // history.
    await controlPlane.askGateway('POST', '/services', { name: 'new', url: far.upstreamUrl })
    await controlPlane.askGateway('POST', '/services/new/routes', { paths: ['/'] })
    await eventually(async () => expect(await statuses('none')).to.deep.equal([200]))
    await eventually(() => writeToAll(controlPlane, 'POST /services/new/routes', { paths: ['/more'] }))
  })
})
