// Read-your-writes across nodes: real nodes on one datastore, with writes through one node and reads through
// another.

import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { eventually, until } from '../../support/wait.ts'

const rounds = 50
/** Higher than any log position in these tests. */
const future = '1000000000'
/**
 * The wait time for positions that do arrive, which a busy machine can delay beyond the default of a second.
 */
const patientWait = '60s'

describe('X-Troop-Min-Position', () => {
  let group: NodeGroup
  let one: NodeProcess
  let two: NodeProcess
  /** The TCP proxy between the second node and the datastore. */
  let wire: TcpProxy
  let pulls = 0

  before(async () => {
    group = await NodeGroup.make()
    const { host, port, user, password, database } = group.database
    wire = await TcpProxy.to(host, port)
    wire.onRequest = (data) => {
      if (data.includes('window log as')) pulls++
    }
    const settings = { workers: 2, proxy: { min_position_wait: patientWait } }
    one = await group.start(settings)
    two = await group.start({ ...settings, postgres: { host, port: wire.port, user, password, database } })
    await eventually(async () => expect((await one.askGateway('GET', '/cluster')).body.total).to.equal(2))
    const { url } = group.upstream
    await addRoute(one, 'sql', url)
  })
  after(async () => {
    await group.remove()
    await wire.stop()
  })

  // Each call uses a new connection, so that both workers take part.
  const from = (position: string) => ({
    headers: { 'x-troop-min-position': position, connection: 'close' },
  })

  /** Writes through the first node without waiting for other nodes; resolves with the position. */
  async function write(method: string, path: string, body: object = {}): Promise<string> {
    const headers = { 'content-type': 'application/json', 'x-troop-wait': 'none' }
    const written = await fetch(`${one.gatewayAdmin}${path}`, { method, headers, body: JSON.stringify(body) })
    expect(written.ok, `${method} ${path}: ${written.status}`).to.equal(true)
    return written.headers.get('x-troop-position') as string
  }

  /** Writes directly to the datastore, so that no node pushes the change to the others. */
  async function writeBySql(name: string, path: string): Promise<string> {
    await group.database.query('update gateway_services set path = $2 where name = $1', [name, path])
    const [head] = await group.database.query('select max(position)::text as position from events')
    return head.position
  }

  /** Applies these settings to the second node. */
  async function reload(settings: JsonObject): Promise<void> {
    const { length } = two.output
    await two.configure(settings)
    two.signal('SIGHUP')
    await two.logged(/"msg":"reloaded"/, length)
  }
  const waitAtMost = (wait: string) => reload({ proxy: { min_position_wait: wait } })

  it('includes a write in every response of another node, over many writes that did not wait', async () => {
    const { url } = group.upstream
    await write('POST', '/services', { name: 'a', url })
    for (let i = 0; i < rounds; i++) {
      const added = await write('POST', '/services/a/routes', { name: 'a', paths: ['/a'], strip_path: false })
      expect((await two.call('/a', from(added))).status).to.equal(200)
      const changed = await write('PATCH', '/services/a', { url: `${url}/${i}` })
      expect((await two.call('/a', from(changed))).body.url).to.equal(`/${i}/a`)
      const guarded = await write('POST', '/routes/a/plugins', { name: 'key-auth' })
      expect((await two.call('/a', from(guarded))).status).to.equal(401)
      const removed = await write('DELETE', '/routes/a')
      expect((await two.call('/a', from(removed))).status).to.equal(404)
    }
  })

  it('includes a write by SQL in every response, without pushes', async () => {
    for (let i = 0; i < rounds; i++) {
      const position = await writeBySql('sql', `/${i}`)
      const calls = [one, two, one, two].map((node) => node.call('/sql', from(position)))
      for (const { body } of await Promise.all(calls)) expect(body.url).to.equal(`/${i}/sql`)
    }
  })

  it('responds with 503 and Retry-After after the configured wait, which a reload can change', async () => {
    await waitAtMost('300ms')
    const began = systemClock.monotonic()
    const { status, headers, text } = await two.call('/sql', from(future))
    const tookMs = systemClock.monotonic() - began
    expect(status, text).to.equal(503)
    expect(headers.get('retry-after')).to.equal('1')
    expect(tookMs, 'far below the wait before the reload').to.be.within(290, 10_000)
    expect((await two.call('/sql', from('soon'))).status).to.equal(400)
  })

  it('causes only a few log reads per second, however many requests wait for a missing position', async () => {
    await waitAtMost('5ms')
    const before = pulls
    const began = systemClock.monotonic()
    const clients = Array.from({ length: 16 }, async (_, n) => {
      for (let i = 0; i < 40; i++) {
        const { status } = await two.call('/sql', { headers: { 'x-troop-min-position': `${future}${n}` } })
        expect(status).to.equal(503)
      }
    })
    await Promise.all(clients)
    const tookMs = systemClock.monotonic() - began
    expect(pulls - before).to.be.within(1, tookMs / 100 + 2)
    expect(tookMs / 40, 'on average below the default wait').to.be.below(900)
  })

  it('ignores X-Troop-Min-Position from clients outside trusted_ips, and never forwards it', async () => {
    await reload({ trusted_ips: ['192.0.2.0/24'] })
    for (const position of [future, 'soon']) {
      const { status, body } = await two.call('/sql', from(position))
      expect(status).to.equal(200)
      expect(body.headers).not.to.have.property('x-troop-min-position')
    }
  })

  it('serves nothing older than the requested position while the datastore is unreachable, but a newer state if another node has it', async () => {
    await waitAtMost('1s')
    const { url } = group.upstream
    // Both workers see the route.
    for (let i = 0; i < 20; i++) await two.call('/sql', { headers: { connection: 'close' } })
    await wire.stop()
    const pushed = await write('PATCH', '/services/sql', { url: `${url}/pushed` })
    expect((await two.call('/sql', from(pushed))).body.url).to.equal('/pushed/sql')
    // Only the other node is notified of this change. It passes the change on when it is probed.
    const heard = await writeBySql('sql', '/heard')
    await until(async () => {
      const { status, body } = await two.call('/sql', from(heard))
      if (status === 200) expect(body.url).to.equal('/heard/sql')
      else expect(status).to.equal(503)
      return status === 200
    })
    expect((await two.call('/sql', from(future))).status, 'nobody has it').to.equal(503)
    expect((await two.call('/sql')).status, 'who asks for nothing is served').to.equal(200)
  })
})
