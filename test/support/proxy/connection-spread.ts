// Counts the connections that the kernel gives each of several listeners on one port, as workers have them.
import { connect, type Socket } from 'node:net'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { HttpInbound } from '../../../src/proxy/inbound/http-inbound.ts'
import { defaultLimits } from '../../../src/proxy/inbound/limits.ts'
import { counterCount, ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { nextEvent, until } from '../wait.ts'

/** Resolves with the number of connections per worker. */
export async function countAccepted(workers: number, connections: number): Promise<readonly number[]> {
  await using releases = new AsyncDisposableStack()
  const all: ProxyCounters[] = []
  let address = { host: '127.0.0.1', port: 0 }
  for (let worker = 0; worker < workers; worker++) {
    const counters = new Float64Array(counterCount)
    const inbound = new HttpInbound({
      handler: () => {},
      clock: systemClock,
      logger: silentLogger,
      product: 'troop',
      counters,
      limits: defaultLimits,
      fastLane: true,
      reusePort: true,
    })
    address = await inbound.start(address)
    releases.defer(() => inbound.stop())
    all.push(new ProxyCounters(counters))
  }
  const accepted = () => all.map((counters) => counters.get('accepted'))
  const clients: Socket[] = []
  releases.defer(() => {
    for (const client of clients) client.destroy()
  })
  for (let n = 0; n < connections; n++) {
    const client = connect(address)
    clients.push(client)
    await nextEvent(client, 'connect')
  }
  await until(() => accepted().reduce((sum, count) => sum + count, 0) === connections)
  return accepted()
}
