// Data planes that have missed changes meet a restarted control plane during a Postgres outage. The tests
// build on each other.
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'
import { type TestServer, testServer } from '../../support/datastore/postgres.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { applyToAll, nameOf, untilCurrent, untilResumable } from '../../support/node/remote-planes.ts'
import { troopOn } from '../../support/node/sponsoring.ts'
import { Traffic } from '../../support/proxy/traffic.ts'
import { eventually } from '../../support/wait.ts'

describe('a data plane that is behind its control plane during a Postgres outage @slow', () => {
  let server: TestServer
  let planes: Planes
  let controlPlane: NodeProcess
  let [stopped, killed, paused] = [] as unknown as [NodeProcess, NodeProcess, NodeProcess]
  let nameOfKilled: string

  before(async () => {
    server = await testServer()
    planes = await Planes.make(await server.database())
    controlPlane = await planes.startControlPlane({ cluster: { ack_timeout: '200ms' } })
    const service = { name: 'shop', url: planes.group.upstream.url, routes: [{ paths: ['/'] }] }
    await applyToAll(controlPlane, {
      services: [{ ...service, plugins: [{ name: 'key-auth' }] }],
      consumers: [{ username: 'ada', keyauth_credentials: [{ key: 'revoked' }, { key: 'kept' }] }],
    })
    const start = (cluster = {}) => planes.startDataPlane([controlPlane], { cluster })
    ;[stopped, killed, paused] = await Promise.all([
      start({ start_without_postgres: 'always' }),
      start(),
      start(),
    ])
    await untilCurrent(controlPlane, 4)
    for (const node of planes.dataPlanes) await untilResumable(node)
    nameOfKilled = await nameOf(killed)

    stopped.signal('SIGQUIT')
    killed.signal('SIGKILL')
    await Promise.all([stopped.ended(), killed.ended()])
    paused.signal('SIGSTOP')
    // A running control plane would leave the events in the socket of the paused node.
    await restartControlPlane()
    await controlPlane.askGateway('DELETE', '/key-auths/revoked')
    await controlPlane.askGateway('POST', '/consumers/ada/key-auth', { key: 'new' })
    await restartControlPlane()
    await server.stop()
  })
  after(async () => {
    await server?.start().catch(() => undefined)
    await planes?.remove()
    await server?.remove()
  })

  async function restartControlPlane(): Promise<void> {
    await untilResumable(controlPlane)
    controlPlane.signal('SIGKILL')
    await controlPlane.revive()
  }

  async function expectCurrentKeys(node: NodeProcess): Promise<void> {
    const statusOf = async (key: string) => (await node.call(`/?apikey=${key}`)).status
    expect(await Promise.all(['revoked', 'new', 'kept'].map(statusOf))).to.deep.equal([401, 200, 200])
  }

  it('catches up before it opens its ports, and keeps its name', async () => {
    await killed.launch()
    await expectCurrentKeys(killed)
    expect(await nameOf(killed)).to.equal(nameOfKilled)
    expect(await readdir(workingDirAt(join(killed.dir, 'work')).copyDir)).not.to.include('next.db.incoming')
  })

  it('gets a control plane to vouch for it (a sponsor) if it has left the cluster, although it may start without one', async () => {
    await stopped.launch()
    await expectCurrentKeys(stopped)
    expect(await troopOn(stopped, 'status')).to.include('sponsored by')
  })

  it('catches up while it runs, without a failed request', async () => {
    paused.signal('SIGCONT')
    const traffic = new Traffic(paused, ['/?apikey=kept', '/?apikey=unknown'])
    try {
      await eventually(() => expectCurrentKeys(paused))
    } finally {
      const counts = await traffic.stop()
      expect([...counts.values()].map(Object.keys)).to.deep.equal([['200'], ['401']])
    }
  })

  it('restarts from the copy that it has received, without any control plane', async () => {
    await untilResumable(paused)
    for (const node of [controlPlane, paused]) node.signal('SIGKILL')
    await paused.revive()
    await expectCurrentKeys(paused)
  })

  it('counts towards write confirmations again when Postgres returns', async () => {
    await server.start()
    await controlPlane.revive()
    await untilCurrent(controlPlane, 4)
    for (const node of planes.dataPlanes) await expectCurrentKeys(node)
  })
})
