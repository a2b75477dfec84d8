// Many data planes, and many routes on a slow link. TEST_FULL_SIZE=1 starts thirty data planes, and loads
// 100,000 routes at 2 Mbit/s, which takes some minutes.
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { unknownNodeWaitMs } from '../../../src/cluster/membership/roster.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import {
  applyToAll,
  RemotePlanes,
  untilCurrent,
  untilResumable,
  writeToAll,
} from '../../support/node/remote-planes.ts'
import { eventually } from '../../support/wait.ts'

const { dataPlanes, routes, kilobitsPerSecond } = process.env.TEST_FULL_SIZE
  ? { dataPlanes: 30, routes: 100_000, kilobitsPerSecond: 2000 }
  : { dataPlanes: 3, routes: 5000, kilobitsPerSecond: 400 }

describe('hybrid mode at scale', function () {
  if (process.env.TEST_FULL_SIZE) this.timeout(900_000)
  let far: RemotePlanes

  afterEach(() => far?.remove())

  const query = (text: string) => far.planes.group.database.query(text)
  const sessions = `from pg_stat_activity where datname = current_database() and application_name like 'troop%'`

  it(`holds no additional connection to Postgres for ${dataPlanes} idle data planes`, async function () {
    far = await RemotePlanes.make(this, dataPlanes)
    const controlPlane = await far.planes.startControlPlane()
    const connections = async () => (await query(`select ${sessions}`)).length
    // An idle node sends its statements over the connection on which it listens.
    const idle = 1
    for (let i = 0; i < dataPlanes; i++) await far.startDataPlane(controlPlane)
    await untilCurrent(controlPlane, dataPlanes + 1)
    await eventually(async () => expect(await connections()).to.equal(idle))
    await writeToAll(controlPlane, 'POST /consumers', { username: 'ada' })
  })

  it('fetches less than a twentieth of 10,000 entities when a data plane restarts', async function () {
    far = await RemotePlanes.make(this, 1)
    await query(`
      set local troop.bulk = on;
      insert into gateway_services (id, created_at, updated_at, name, host, port, protocol, enabled)
      values (md5('')::uuid, 0, 0, 'shop', '${far.network.here}', ${new URL(far.upstreamUrl).port}, 'http', true);
      insert into gateway_routes (id, created_at, updated_at, name, paths, protocols, service)
      select md5(n::text)::uuid, 0, 0, 'r' || n, jsonb_build_array('/r' || n || '/'), '["http"]', md5('')::uuid
      from generate_series(1, 2000) n;
      insert into gateway_consumers (id, created_at, updated_at, username)
      select md5('c' || n)::uuid, 0, 0, 'c' || n from generate_series(1, 4000) n;
      insert into gateway_keyauth_credentials (id, created_at, consumer, key)
      select md5('k' || n)::uuid, 0, md5('c' || n)::uuid, 'k' || n from generate_series(1, 4000) n`)
    const controlPlane = await far.planes.startControlPlane()
    await applyToAll(controlPlane, { plugins: [{ name: 'key-auth' }] })
    const dataPlane = await far.prepareDataPlane(controlPlane)
    const wire = far.wireOf(dataPlane)
    const status = async (key: string) => (await dataPlane.call(`/r2000/?apikey=${key}`)).status
    const bytesOfStart = async () => {
      const before = wire.bytes
      await dataPlane.launch()
      await dataPlane.logged(/key filter loaded/)
      await dataPlane.logged(/local copy is complete/)
      await untilResumable(dataPlane)
      // A revalidation would begin within a second.
      await systemClock.sleep(2000)
      return wire.bytes - before
    }

    const fresh = await bytesOfStart()
    for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
      dataPlane.signal(signal)
      await dataPlane.ended()
      const restart = await bytesOfStart()
      console.log(`      ${fresh} bytes for a new data plane, ${restart} after ${signal}`)
      expect(restart).to.be.below(fresh / 20)
      expect([await status('k1'), await status('k4000'), await status('k0')]).to.deep.equal([200, 200, 401])
    }

    dataPlane.signal('SIGTERM')
    await dataPlane.ended()
    await writeToAll(controlPlane, 'DELETE /consumers/c1/key-auth/k1')
    await writeToAll(controlPlane, 'POST /consumers/c1/key-auth', { key: 'k0' })
    await dataPlane.launch()
    expect([await status('k1'), await status('k0')]).to.deep.equal([401, 200])
    expect(dataPlane.output).not.to.include('full reload')
  })

  it(`loads ${routes} routes over a slow link, while writes list the node as lagging and do not wait for it`, async function () {
    far = await RemotePlanes.make(this, 1)
    await query(`
      set local troop.bulk = on;
      insert into gateway_services (id, created_at, updated_at, name, host, port, protocol, enabled)
      values (md5('')::uuid, 0, 0, 'shop', '${far.network.here}', ${new URL(far.upstreamUrl).port}, 'http', true);
      insert into gateway_routes (id, created_at, updated_at, name, paths, protocols, service)
      select md5(n::text)::uuid, 0, 0, 'r' || n, jsonb_build_array('/r' || n || '/'), '["http"]', md5('')::uuid
      from generate_series(1, ${routes}) n`)
    const controlPlane = await far.planes.startControlPlane()
    await far.network.throttle(0, kilobitsPerSecond)
    const dataPlane = await far.prepareDataPlane(controlPlane)
    const wire = far.wireOf(dataPlane)
    // A node that has just started waits for every node that it has not met.
    await systemClock.sleep(unknownNodeWaitMs)

    const startMs = systemClock.monotonic()
    let isLoaded = false
    const launched = dataPlane.launch().finally(() => {
      isLoaded = true
    })
    launched.catch(() => undefined)
    await eventually(() => expect(wire.bytes).to.be.above(50_000))
    const writes: { ms: number; bytes: number }[] = []
    while (!isLoaded) writes.push({ ms: await timeWrite(controlPlane, writes.length), bytes: wire.bytes })
    await launched
    await untilCurrent(controlPlane, 2)
    await writeToAll(controlPlane, 'POST /consumers', { username: 'ada' })

    const times = writes.map(({ ms }) => Math.round(ms)).sort((a, b) => a - b)
    const seconds = Math.round((systemClock.monotonic() - startMs) / 1000)
    console.log(
      `      ${wire.bytes} bytes in ${seconds} s; ${times.length} writes, median ${times[times.length >> 1]} ms, longest ${times.at(-1)} ms`,
    )
    expect(writes[1]?.bytes, 'the bytes of the link after two writes').to.be.below(wire.bytes * 0.8)
    for (const path of [`/r${routes}/`, '/new0/', `/new${writes.length - 1}/`])
      expect((await dataPlane.call(path)).status, path).to.equal(200)
  })
})

async function timeWrite(controlPlane: NodeProcess, index: number): Promise<number> {
  const startMs = systemClock.monotonic()
  const { status, headers } = await controlPlane.askGateway('POST', '/services/shop/routes', {
    paths: [`/new${index}/`],
  })
  expect(status).to.equal(201)
  if (index === 0) expect(headers.get('x-troop-lagging')).to.include('_data-plane_')
  return systemClock.monotonic() - startMs
}
