import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import { type NamedService, SrvHosts } from '../../../../src/proxy/balancing/srv-hosts.ts'
import { seededRandom } from '../../../simulation/chance.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe('SrvHosts', () => {
  let clock: ManualClock
  let hosts: SrvHosts
  /** The ports of the records of `web.test`, which all point to `node.test`. */
  let ports: readonly number[] | 'failure' | 'silence'
  /** True if `web.test` has an address of its own. */
  let hasAddress: boolean
  /** True if that address accepts connections. */
  let isListening: boolean

  beforeEach(() => {
    clock = new ManualClock()
    hasAddress = true
    isListening = false
    const resolver = {
      resolve: async () => [{ address: '10.0.0.1', family: 4 }],
      completeName: async (host: string) => (hasAddress ? `${host}.` : undefined),
      resolveServices,
    }
    hosts = new SrvHosts({ resolver, canConnect: async () => isListening, clock, random: seededRandom(1) })
  })

  async function resolveServices() {
    if (ports === 'silence') return new Promise<never>(() => {})
    if (ports === 'failure') throw new Error('the name server fails')
    return ports.map((port) => ({ name: 'node.test', port, priority: 0, weight: 0 }))
  }

  const serviceAt = (port: number): NamedService => ({ host: 'web.test', port, encrypted: false })
  const portsOf = (service: NamedService) => hosts.find(service)?.addresses.map(({ port }) => port)

  async function refresh(): Promise<void> {
    clock.advance(1000)
    await nextTurn()
  }

  for (const [claim, port, isResolved, records, expected] of [
    ['uses the records for a service without a port', 80, true, [8001, 8002], [8001, 8002]],
    ['keeps a service without a port as it is if a record has port 80', 80, true, [80, 9090], undefined],
    ['keeps a service with a port and an address as it is', 8080, true, [8001], undefined],
    ['uses the records for a service with a port and no address', 8080, false, [8001], [8001]],
    ['uses only the records with the port of the service', 8080, false, [8080, 9090], [8080]],
  ] as const) {
    it(claim, async () => {
      const service = serviceAt(port)
      hasAddress = isResolved
      ports = records
      await hosts.lookUp(service, false)
      expect(portsOf(service)).to.deep.equal(expected)
    })
  }

  it('sends no SRV query when the explicit port of a service refuses connections', () => {
    expect(hosts.lookUp(serviceAt(8080), true)).to.equal(undefined)
  })

  it('follows the records, and keeps them while name servers fail', async () => {
    const service = serviceAt(80)
    ports = [8001, 8002]
    await hosts.lookUp(service, true)
    const [first, second] = hosts.find(service)?.addresses ?? []
    for (const [answer, expected] of [
      [[8002], [8002]],
      ['failure', [8002]],
    ] as const) {
      ports = answer
      await refresh()
      expect(portsOf(service)).to.deep.equal(expected)
    }
    expect(first?.state.isRemoved).to.equal(true)
    expect(hosts.find(service)?.addresses[0]).to.equal(second)
    ports = []
    await refresh()
    expect(portsOf(service)).to.equal(undefined)
  })

  it('returns to the address of a service once it accepts connections, and lets chosen servers finish', async () => {
    const service = serviceAt(80)
    ports = [9090]
    await hosts.lookUp(service, true)
    await refresh()
    const [chosen] = hosts.find(service)?.addresses ?? []
    isListening = true
    await refresh()
    expect([chosen?.state.isAvailable, portsOf(service)]).to.deep.equal([true, undefined])
  })

  it('shares the records among all routes to the same host and port', async () => {
    ports = [8001]
    await hosts.lookUp(serviceAt(80), true)
    expect([portsOf(serviceAt(80)), portsOf(serviceAt(8080))]).to.deep.equal([[8001], undefined])
  })

  it('waits half a second for a name server that drops the query, and only once', async () => {
    const service = serviceAt(80)
    ports = 'silence'
    const answered = hosts.lookUp(service, true)
    clock.advance(500)
    await answered
    await hosts.lookUp(service, true)
    expect(portsOf(service)).to.equal(undefined)
  })

  it('forgets a host after ten minutes without requests', async () => {
    const service = serviceAt(80)
    ports = [8001]
    await hosts.lookUp(service, true)
    for (let i = 0; i <= 600; i++) await refresh()
    expect([portsOf(service), clock.pending]).to.deep.equal([undefined, 0])
  })
})
