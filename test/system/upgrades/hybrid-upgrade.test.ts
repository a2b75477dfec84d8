// A rolling upgrade of two control planes and two data planes from the last release, under traffic. The tests
// build on each other.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import type { Launch, NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { checkOutRelease, lastRelease } from '../../support/node/released-checkout.ts'
import {
  applyToAll,
  nameOf,
  untilCurrent,
  untilResumable,
  writeToAll,
} from '../../support/node/remote-planes.ts'
import { Traffic } from '../../support/proxy/traffic.ts'
import { version } from '../../support/sources.ts'

type Pair = [NodeProcess, NodeProcess]

const keyCount = 100

describe('an upgrade of control planes and data planes from the last release', () => {
  const resources = new AsyncDisposableStack()
  let planes: Planes
  let released: Launch
  let controlPlanes: Pair
  let dataPlanes: Pair
  let revoked = 0

  before(async function () {
    const release = resources.adopt(await checkOutRelease(this, lastRelease.commit), (made) => made.remove())
    planes = resources.adopt(await Planes.make(), (made) => made.remove())
    released = { checkout: release.dir }
    await planes.group.database.query('drop schema public cascade; create schema public')
    controlPlanes = [
      await planes.startControlPlane({}, released),
      await planes.startControlPlane({}, released),
    ]
    await untilCurrent(controlPlanes[0], 2)
    const keys = ['lasting', ...Array.from({ length: keyCount }, (_, n) => `key-${n}`)]
    await applyToAll(controlPlanes[0], {
      services: [{ name: 'shop', url: planes.group.upstream.url, routes: [{ paths: ['/'] }] }],
      plugins: [{ name: 'key-auth' }],
      consumers: [{ username: 'ada', keyauth_credentials: keys.map((key) => ({ key })) }],
    })
    const start = () => planes.startDataPlane(controlPlanes, {}, released)
    dataPlanes = await Promise.all([start(), start()])
    for (const node of dataPlanes) await untilResumable(node)
  })
  after(() => resources.disposeAsync())

  for (const index of [0, 1] as const)
    it(`updates control plane ${index + 1}, and the old data planes confirm each revocation`, () =>
      underTraffic(dataPlanes, async () => {
        await update(controlPlanes[index])
        await expectWhole()
      }))

  for (const [title, index, isUpdate] of [
    ['updates the first data plane', 0, true],
    ['takes the first data plane back', 0, false],
    ['updates the second data plane', 1, true],
    ['updates the remaining data plane', 0, true],
  ] as const)
    it(`${title} while the other serves, and it keeps its name and misses no revocation`, () =>
      underTraffic(dataPlanes.toSpliced(index, 1), async () => {
        const node = dataPlanes[index]
        const [name, key] = [await nameOf(node), await takeCachedKey()]
        await quit(node)
        await writeToAll(controlPlanes[0], `DELETE /key-auths/${key}`)
        node.how = isUpdate ? {} : released
        await node.launch()
        await expectStatus(key, 401)
        expect(await nameOf(node)).to.equal(name)
        await expectWhole()
        await untilResumable(node)
      }))

  /** Returns a key that has not been revoked, after both data planes have accepted it. */
  async function takeCachedKey(): Promise<string> {
    const key = `key-${revoked++}`
    await expectStatus(key, 200)
    return key
  }

  async function expectStatus(key: string, status: number): Promise<void> {
    for (const node of dataPlanes) expect(await statusOf(node, key), key).to.equal(status)
  }

  /** Each control plane must list the four nodes with their versions, and revoke a key on all of them. */
  async function expectWhole(): Promise<void> {
    const versions = [...controlPlanes, ...dataPlanes].map(({ how }) =>
      how === released ? lastRelease.version : version,
    )
    for (const writer of controlPlanes) {
      await untilCurrent(writer, 4)
      const { data } = (await writer.askGateway('GET', '/cluster')).body
      expect(data.map(({ version }: JsonObject) => version)).to.have.members(versions)
      const key = await takeCachedKey()
      const { headers } = await writer.askGateway('DELETE', `/key-auths/${key}`)
      expect(headers.get('x-troop-applied')).to.equal('4/4')
      for (let n = revoked - 1; n >= 0; n--) await expectStatus(`key-${n}`, 401)
    }
  }
})

/** No request to `nodes` may fail during `act`, and none may pass with an unknown key. */
async function underTraffic(nodes: readonly NodeProcess[], act: () => Promise<void>): Promise<void> {
  const clients = nodes.map((node) => new Traffic(node, ['/?apikey=lasting', '/?apikey=unknown']))
  const stop = () => Promise.all(clients.map((traffic) => traffic.stop()))
  await act().finally(stop)
  for (const counts of await stop())
    expect([...counts.values()].map(Object.keys)).to.deep.equal([['200'], ['401']])
}

async function statusOf(node: NodeProcess, key: string): Promise<number> {
  return (await node.call(`/?apikey=${key}`)).status
}

async function quit(node: NodeProcess): Promise<void> {
  node.signal('SIGQUIT')
  expect(await node.ended()).to.equal(0)
}

async function update(node: NodeProcess): Promise<void> {
  await quit(node)
  node.how = {}
  await node.launch()
}
