// A data plane with little memory gets a large copy from its sponsor, the control plane that vouches for it
// during a Postgres outage.
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { testServer } from '../../support/datastore/postgres.ts'
import { freeAddress } from '../../support/network/free-port.ts'
import { MemoryGroup, requireMemoryLimits } from '../../support/node/memory-limit.ts'
import { Planes } from '../../support/node/planes.ts'
import { applyToAll, untilResumable } from '../../support/node/remote-planes.ts'
import { troopOn } from '../../support/node/sponsoring.ts'

const consumers = 100_000

describe('a sponsored data plane with 256 MB', () => {
  it(`starts with ${consumers} consumers, and responds to liveness probes meanwhile`, async function () {
    requireMemoryLimits(this)
    this.timeout(900_000)
    await using resources = new AsyncDisposableStack()
    const memory = await MemoryGroup.make(256 * 2 ** 20, resources)
    const server = resources.adopt(await testServer(), (made) => made.remove())
    const planes = resources.adopt(await Planes.make(await server.database()), (made) => made.remove())
    await planes.group.database.query(`
      set local troop.bulk = on;
      insert into gateway_consumers (id, created_at, updated_at, username)
      select md5('c' || n)::uuid, 0, 0, 'c' || n from generate_series(1, ${consumers}) n;
      insert into gateway_keyauth_credentials (id, created_at, consumer, key)
      select md5('k' || n)::uuid, 0, md5('c' || n)::uuid, 'k' || n from generate_series(1, ${consumers}) n`)
    const controlPlane = await planes.startControlPlane()
    await applyToAll(controlPlane, {
      services: [{ name: 'shop', url: planes.group.upstream.url, routes: [{ paths: ['/'] }] }],
      plugins: [{ name: 'key-auth' }],
    })
    await untilResumable(controlPlane)
    await server.stop()
    resources.defer(() => server.start())

    const status_listen = await freeAddress()
    const node = await planes.prepareDataPlane([controlPlane], { status_listen }, { through: memory.through })
    const startMs = systemClock.monotonic()
    const launched = node.launch()
    await Promise.race([launched, node.logged(/transferring/)])
    for (const path of ['/health', '/status'])
      expect((await fetch(`http://${status_listen}${path}`)).status, path).to.equal(200)
    const ready = await fetch(`http://${status_listen}/status/ready`)
    expect(`${ready.status} ${await ready.text()}`).to.match(/^503 .*downloading/)
    expect(await troopOn(node, 'status')).to.include('downloading')
    await launched
    console.log(`      started in ${Math.round((systemClock.monotonic() - startMs) / 1000)} s`)
    for (let n = consumers; n > 0; n -= 333) expect((await node.call(`/?apikey=k${n}`)).status).to.equal(200)
    expect((await node.call('/?apikey=k0')).status).to.equal(401)
    expect(memory.kills).to.equal(0)
  })
})
