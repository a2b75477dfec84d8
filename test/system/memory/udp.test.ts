// UDP sessions on a node with 256 MB, beside a client of HTTP.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { UdpPeer } from '../../support/network/udp-peer.ts'
import { runSessions } from '../../support/network/udp-sessions.ts'
import { requireMemoryLimits } from '../../support/node/memory-limit.ts'
import type { Launch } from '../../support/node/node-process.ts'
import { programUnderTest } from './limited-node.ts'
import { MemoryScenario } from './memory-scenario.ts'
import { reportServed } from './served-share.ts'

describe('a node with 256 MB and a route for udp', () => {
  const suiteReleases = new AsyncDisposableStack()
  let releases: AsyncDisposableStack
  let program: Launch
  let trial: MemoryScenario
  let service: UdpPeer
  let port: number

  before(async function () {
    requireMemoryLimits(this)
    program = await programUnderTest(this, suiteReleases)
  })
  beforeEach(async () => {
    releases = new AsyncDisposableStack()
    const settings = { stream_listen: '127.0.0.1:0 udp' }
    trial = await MemoryScenario.start(program, { limitMb: 256, workers: 1 }, releases, undefined, settings)
    port = Number(trial.node.process.listeners.stream_listen_udp?.split(':').at(-1))
    service = releases.use(await UdpPeer.open())
  })
  afterEach(() => releases?.disposeAsync())
  after(() => suiteReleases.disposeAsync())

  async function addRoute(fields: JsonObject = {}): Promise<void> {
    await trial.node.add('/services', { name: 'udp', url: `udp://127.0.0.1:${service.port}`, ...fields })
    await trial.node.add('/services/udp/routes', { protocols: ['udp'], destinations: [{ port }] })
    await trial.node.add('/services/udp/plugins', { name: 'prometheus', protocols: ['udp'] })
  }

  for (const timeoutMs of [60_000, 1000])
    it(`survives 100,000 short sessions with a timeout of ${timeoutMs} ms, and misdirects no late reply`, async () => {
      await addRoute({ read_timeout: timeoutMs, write_timeout: timeoutMs })
      // Each reply is repeated when its session may have been evicted, and its source port taken.
      service.socket.on('message', (datagram, sender) => {
        const { socket } = service
        const reply = () =>
          socket.listenerCount('message') > 0 && socket.send(datagram, sender.port, sender.address)
        reply()
        setTimeout(reply, 3000).unref()
      })
      releases.defer(() => void service.socket.removeAllListeners('message'))
      const tally = await trial.survive(() =>
        runSessions({ port, sessions: 100_000, atOnce: 100, patienceMs: 50 }),
      )
      console.log(`      ${JSON.stringify(tally)}`)
      expect(tally.foreign).to.equal(0)
      reportServed(`UDP sessions with a timeout of ${timeoutMs} ms`, service.received.length, 100_000)
    })

  it('survives a service that floods all sessions with large replies', async () => {
    await addRoute()
    const large = Buffer.alloc(60_000)
    await trial.survive(async () => {
      await runSessions({ port, sessions: 4000, atOnce: 100, patienceMs: 50 })
      for (let round = 0; round < 3; round++)
        for (const sender of service.senders)
          await Promise.all(
            [1, 2, 3, 4].map(
              () => new Promise((done) => service.socket.send(large, sender.port, sender.address, done)),
            ),
          )
    })
    reportServed('UDP sessions before a flood', service.senders.length, 4000)
  })
})
