// The released version 0.4.0 and data planes: 0.4.0 would mistake them for members of the mesh.
import { expect } from 'chai'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, releases } from '../../support/node/released-checkout.ts'
import { nameOf, RemotePlanes, untilCurrent, writeToAll } from '../../support/node/remote-planes.ts'

describe('data planes in a cluster with version 0.4.0', () => {
  it('wait until that version has left, and keep it from starting until they have left', async function () {
    await using resources = new AsyncDisposableStack()
    const release = resources.adopt(await checkOutRelease(this, releases['0.4.0']), (made) => made.remove())
    const far = resources.adopt(await RemotePlanes.make(this, 1), (made) => made.remove())
    const { group } = far.planes
    await group.database.query('drop schema public cascade; create schema public')
    const settings = { cluster: patientCluster }
    const older = await NodeProcess.prepare(group.database, settings, { checkout: release.dir })
    group.nodes.push(older)
    await older.launch()
    const controlPlane = await far.planes.startControlPlane()

    const dataPlane = await far.prepareDataPlane(controlPlane)
    const launched = dataPlane.launch()
    const named = new RegExp(`Waiting for a control plane: .*${await nameOf(older)}`)
    await Promise.race([launched, dataPlane.logged(named)])
    expect(dataPlane.output).to.match(named)
    await writeToAll(older, 'POST /consumers', { username: 'ada' })

    older.signal('SIGTERM')
    await older.ended()
    await launched
    await untilCurrent(controlPlane, 2)
    expect(await older.launch().catch(String)).to.include('requires troop 0.5.0')

    dataPlane.signal('SIGTERM')
    await dataPlane.ended()
    await older.launch()
    await untilCurrent(older, 2)
    await writeToAll(older, 'POST /consumers', { username: 'bob' })
  })
})
