// A data plane with thousands of cached rows, which must read the log because changes by SQL are not pushed.
import { execFile } from 'node:child_process'
import { rm } from 'node:fs/promises'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { troopProgram } from '../../support/node/bundle.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import {
  applyToAll,
  nameOf,
  untilCurrent,
  untilResumable,
  writeToAll,
} from '../../support/node/remote-planes.ts'
import { eventually } from '../../support/wait.ts'
import { copyDirOf } from '../consumers/crowded-cluster.ts'
import { LinkTap } from './link-tap.ts'

describe('a data plane that has missed a revocation', () => {
  const tap = new LinkTap()
  let planes: Planes
  let controlPlane: NodeProcess
  let dataPlane: NodeProcess

  before(async () => {
    planes = await Planes.make()
    controlPlane = await planes.startControlPlane()
    await tap.start(planes, controlPlane)
    dataPlane = await planes.startDataPlane([`127.0.0.1:${tap.port}`])
    await untilCurrent(controlPlane, 2)
    await untilResumable(dataPlane)
    await applyToAll(controlPlane, {
      services: [{ name: 'shop', url: planes.group.upstream.url, routes: [{ paths: ['/'] }] }],
      plugins: [{ name: 'key-auth' }],
      // The limit of a read is a third of the rows, and this number leaves a remainder.
      consumers: Array.from({ length: 301 }, (_, n) => ({
        username: `caller-${n}`,
        keyauth_credentials: [{ key: `key-${n}` }],
      })),
    })
  })
  after(async () => {
    await planes?.remove()
    tap.stop()
  })

  const statusOf = async (apikey: string) => (await dataPlane.call('/', { headers: { apikey } })).status
  const revoke = (key: string) =>
    planes.group.database.query(`delete from gateway_keyauth_credentials where key = '${key}'`)
  const problemsOf = async ({ configPath }: NodeProcess) => {
    const args = [troopProgram, 'status', '--json', '-c', configPath]
    return JSON.stringify(
      JSON.parse((await promisify(execFile)(process.execPath, args)).stdout).status.problems,
    )
  }
  const listedProblems = async () => (await controlPlane.askGateway('GET', '/cluster/problems')).text

  it('reads it from the log through a control plane that has restarted meanwhile', async () => {
    expect(await statusOf('key-0')).to.equal(200)
    controlPlane.signal('SIGTERM')
    await controlPlane.ended()
    await revoke('key-0')
    // With its copy, the control plane would catch up through the log, and send the event from its memory.
    await rm(copyDirOf(controlPlane), { recursive: true })
    await controlPlane.launch()
    await eventually(async () => expect(await statusOf('key-0')).to.equal(401))
    expect(dataPlane.output).to.not.include('rejected the call')
  })

  it('keeps its caches and its copy while reads of the log and the tables are rejected, and both planes report the problem', async () => {
    const [from, name] = [dataPlane.output.length, await nameOf(dataPlane)]
    tap.refused.add('log.fetch').add('store.scan')
    await revoke('key-1')
    await eventually(async () => expect(await listedProblems()).to.include(`${name} is responding, but`))
    expect(await problemsOf(controlPlane)).to.include(`${name} is responding, but`)
    expect(await problemsOf(dataPlane)).to.match(
      /this node has been missing a change.*there is no call LOG.FETCH/,
    )
    expect(dataPlane.output.slice(from)).to.include('full reload not begun').and.not.include('catalog loads')
    expect(await statusOf('key-2')).to.equal(200)
    await untilResumable(dataPlane)
  })

  it('loads all rows once while only reads of the log are rejected', async () => {
    const from = dataPlane.output.length
    tap.refused.delete('store.scan')
    await eventually(async () => expect(await statusOf('key-1')).to.equal(401))
    await eventually(async () => expect(await listedProblems()).to.not.include('is responding, but'))
    expect(await problemsOf(dataPlane)).to.equal('[]')
    expect(dataPlane.output.slice(from).match(/catalog loads/g)).to.have.length(1)
    tap.refused.clear()
  })

  it('loads all rows at a restart if reads of the log are rejected, and then opens its ports', async () => {
    await untilResumable(dataPlane)
    dataPlane.signal('SIGTERM')
    await dataPlane.ended()
    await revoke('key-3')
    // The control plane would otherwise send the events from its memory.
    controlPlane.signal('SIGTERM')
    await controlPlane.ended()
    await controlPlane.launch()
    tap.refused.add('log.fetch')
    await dataPlane.launch().finally(() => tap.refused.clear())
    expect([await statusOf('key-3'), await statusOf('key-2')]).to.deep.equal([401, 200])
  })

  it('serves nothing while the datastore accepts writes but rejects its registration', async () => {
    const { database } = planes.group
    const readiness = async () =>
      (await fetch(`http://${dataPlane.listeners.status_listen}/status/ready`)).text()
    await database.query(`alter table nodes add constraint closed check (role <> 'data_plane') not valid`)
    await database.query(`delete from nodes where role = 'data_plane'`)
    await eventually(async () => expect(await statusOf('key-2')).to.equal(503))
    expect(await readiness()).to.include('this node cannot register')

    await database.query('alter table nodes drop constraint closed')
    await eventually(async () => expect(await statusOf('key-2')).to.equal(200))
    await writeToAll(controlPlane, 'DELETE /consumers/caller-2/key-auth/key-2')
    expect(await statusOf('key-2')).to.equal(401)
  })
})
