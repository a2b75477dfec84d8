import { type Duplex, duplexPair } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { silentLogger as logger } from '../../../src/base/logs/logger.ts'
import { openLink } from '../../../src/hybrid/link.ts'
import { Uplink } from '../../../src/hybrid/uplink.ts'
import { seededRandom } from '../../simulation/chance.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

describe("a data plane's link to its control plane", () => {
  it('reaches a control plane whose queue of handshakes outlasts its first dials', async () => {
    const clock = new ManualClock()
    const queueMs = 10_000
    let dials = 0
    const streams = {
      connect(_: unknown, { onOpened }: { onOpened: (stream: Duplex) => void }) {
        dials++
        const timer = clock.after(queueMs, () => {
          const [ours, theirs] = duplexPair()
          openLink(theirs, {
            clock,
            handle: () => ({ name: 'hub', hasDatastore: true, position: 0 }),
            receive() {},
          })
          onOpened(ours)
        })
        return { abort: () => timer.cancel() }
      },
    }
    const addresses = [{ host: 'hub', port: 8005 }]
    const uplink = new Uplink({ streams, addresses, clock, random: seededRandom(1), logger })
    uplink.start()
    while (uplink.carrier === undefined && clock.monotonic() < 60_000) {
      clock.advance(100)
      await setImmediate()
    }
    expect([uplink.carrier, dials]).to.deep.equal(['hub', 3])
    await uplink.stop()
  })
})
