import { setImmediate as settled } from 'node:timers/promises'
import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { Announcer } from '../../../../src/cluster/membership/announcer.ts'
import type { RegistrationState } from '../../../../src/cluster/membership/registry.ts'

describe('the announcer', () => {
  const identity = { name: 'a', address: '', version: '', ttlSeconds: 60, refusesAfterMs: null }

  it("writes the node's announcement again after a failure, a lost row, a full reload, a failover or a new registration, and not otherwise", async () => {
    const written: number[] = []
    let registration = { identity, life: 1 }
    let fails = true
    let instance = 'primary'
    const announcer = new Announcer({
      registry: {
        async announce(_name, life) {
          if (fails) throw new Error('refused')
          written.push(life)
        },
      },
      registration: () => registration,
      isUnreachable: () => false,
      clock: systemClock,
      logger: silentLogger,
    })
    const writesAfter = async (...states: RegistrationState[]) => {
      for (const state of states) announcer.onHeartbeat({ state, instance })
      await settled()
      return written.splice(0)
    }
    await announcer.announce({ proxies: true, plugins: [] })
    fails = false
    expect(await writesAfter('held', 'held')).to.deep.equal([1])
    expect(await writesAfter('gone', 'held')).to.deep.equal([1])
    announcer.onLost()
    expect(await writesAfter('held', 'held')).to.deep.equal([1])
    instance = 'former standby'
    expect(await writesAfter('held', 'held')).to.deep.equal([1])
    registration = { identity, life: 7 }
    expect(await writesAfter('held')).to.deep.equal([7])
    expect(await writesAfter('held')).to.deep.equal([])
  })
})
