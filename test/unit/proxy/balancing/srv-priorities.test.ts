import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import { SrvHosts } from '../../../../src/proxy/balancing/srv-hosts.ts'
import { TargetResolver } from '../../../../src/proxy/balancing/target-resolver.ts'
import { briefWaitMs } from '../../../../src/proxy/outbound/host-resolver.ts'
import { seededRandom } from '../../../simulation/chance.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

for (const kind of ['target', 'service'])
  describe(`the SRV priorities of a ${kind}`, () => {
    const service = { host: 'web.test', port: 80, encrypted: false }
    const silentMs = 60_000
    let clock: ManualClock
    let primary: { address: string; delayMs: number }
    let standby: typeof primary
    /** The addresses in use, after each 100 ms. */
    let seen: string[]
    let addresses: () => readonly { address: string }[] | undefined

    beforeEach(() => {
      clock = new ManualClock()
      primary = { address: '10.1.0.1', delayMs: 0 }
      standby = { address: '10.2.0.1', delayMs: 0 }
      seen = []
    })

    async function follow(hasAddress = false): Promise<void> {
      const resolver = {
        async resolve(name: string) {
          const { address, delayMs } = name === 'standby.' ? standby : primary
          if (delayMs > 0 && name !== service.host) await clock.sleep(delayMs)
          return [{ address, family: 4 }]
        },
        completeName: async (host: string) => (hasAddress ? `${host}.` : undefined),
        resolveServices: async () =>
          ['primary', 'standby'].map((name, priority) => ({ name, priority, port: 80, weight: 0 })),
      }
      const hosts = new SrvHosts({ resolver, canConnect: async () => false, clock, random: seededRandom(1) })
      addresses = () => hosts.find(service)?.addresses
      if (kind === 'service') void hosts.lookUp(service, hasAddress)
      else
        new TargetResolver(resolver, clock).follow(service.host, (found) => {
          addresses = () => found
        })
      await nextTurn()
    }

    async function addressesAfter(ms: number): Promise<string | undefined> {
      for (let passedMs = 0; passedMs < ms; passedMs += 100) {
        clock.advance(100)
        await nextTurn()
        seen.push((addresses() ?? []).map(({ address }) => address).join())
      }
      return seen.at(-1)
    }

    it("follow the primary while the standby's name gets no DNS response", async () => {
      standby.delayMs = silentMs
      await follow()
      expect(await addressesAfter(400)).to.equal('10.1.0.1')
      primary.address = '10.1.0.2'
      expect(await addressesAfter(2000)).to.equal('10.1.0.2')
      standby.delayMs = 0
      expect(await addressesAfter(3000)).to.equal('10.1.0.2,10.2.0.1')
    })

    it('keep a standby until the resolver falls back on its expired address', async () => {
      await follow()
      standby.delayMs = briefWaitMs
      await addressesAfter(3000)
      expect([...new Set(seen)]).to.deep.equal(['10.1.0.1,10.2.0.1'])
    })

    it("give the standby no request while the primary's name is looked up", async () => {
      primary.delayMs = 2000
      await follow()
      await addressesAfter(2000)
      expect([...new Set(seen)]).to.deep.equal(['', '10.1.0.1,10.2.0.1'])
    })

    it('include the standby if the name also has the address of the primary', async () => {
      await follow(true)
      expect(await addressesAfter(100)).to.equal('10.1.0.1,10.2.0.1')
    })
  })
