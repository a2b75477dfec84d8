// A day of autoscaling, in three to six minutes. Two control planes, two ordinary nodes and two data planes
// run with a keyring and 12,000 API keys, each in its own network namespace and with its own host name. The
// nodes that proxy traffic start from a snapshot of the first one's working directory. They quit, get killed,
// silently lose their network and come back with old key files, and the control planes restart. Meanwhile, a
// client revokes and adds keys through nginx, and tries those keys on every node.
//
// checker.ts evaluates the run from the HTTP exchanges alone:
// - Once a revocation has returned, no node accepts the key unless the response listed that node. A node
//   whose row was removed is exempt until its /health shows that it has reached the datastore. It then has 3
//   seconds to register, but this grace period only covers revocations made after that contact.
// - No confirmed write is lost.
// - Each node catches up within two minutes after a fault is repaired, and in the end agrees with the Admin
//   API on every key that was written.
// - Most write responses list no node. Otherwise, always listing every node would satisfy the first
//   condition.
//
// TEST_SEED determines the order of the events and their nodes, but not their timing. TEST_RELEASE chooses
// the commit of the nodes: d894d1b7 is 0.5.0, which fails.
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { randomFor } from '../../simulation/chance.ts'
import { checkOutRelease } from '../../support/node/released-checkout.ts'
import { requireNamespaces } from '../../support/programs/namespaces.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { type CheckResult, checkHistory } from './checker.ts'
import { Clients } from './clients.ts'
import { Day } from './day.ts'
import { Fleet } from './fleet.ts'
import type { Call } from './history.ts'

const seed = Number(process.env.TEST_SEED ?? 1)
const commit = process.env.TEST_RELEASE

describe(`a day of autoscaling with the seed ${seed}`, function () {
  // The checker needs a day that is shorter than `cluster.ttl_on_failure`, which is an hour.
  this.timeout(20 * 60_000)
  const resources = new AsyncDisposableStack()
  let day: Day
  let verdict: CheckResult

  before(async function () {
    requireNamespaces(this)
    requireProgram(this, 'nft')
    const nginx = requireProgram(this, 'nginx')
    const release = commit && resources.adopt(await checkOutRelease(this, commit), (made) => made.remove())
    const fleet = await Fleet.make(resources, nginx, release ? { checkout: release.dir } : {})
    const clients = resources.adopt(new Clients(fleet, randomFor(seed, 'calls')), (made) => made.stop())
    const startedAt = systemClock.monotonic()
    const report = (line: string) => {
      const seconds = Math.round((systemClock.monotonic() - startedAt) / 1000)
      console.log(`      ${seconds} s, write ${clients.history.writes.length}: ${line}`)
    }
    day = new Day(fleet, clients, randomFor(seed, 'events'), report)
    await day.run()
    verdict = checkHistory(clients.history, await clients.readEnding())
    report(JSON.stringify(verdict.counts))
  })
  after(() => resources.disposeAsync())

  it('lets no node accept a revoked key unless the response listed it as lagging, or it was removed and is unreachable', () => {
    expect(summarize(verdict.broken)).to.deep.equal([])
  })

  it('loses no confirmed write', () => {
    expect(verdict.lost).to.deep.equal([])
  })

  it('lets all nodes converge', () => {
    expect(day.givenUp.length, day.givenUp.join('\n\n')).to.equal(0)
    expect(summarize(verdict.diverged)).to.deep.equal([])
  })

  it('confirms most writes without listing a node as lagging', () => {
    expect(verdict.counts.namingNoNode).to.be.above(verdict.counts.writes / 2)
  })

  it('sees revoked keys accepted on lagging and removed nodes, which proves that the network partitions work', () => {
    expect(verdict.counts.passedOnNamed).to.be.above(0)
    expect(verdict.counts.passedOnRemoved).to.be.above(0)
  })
})

/** The number in a key is that of its write, so it leads to a line of the report. */
function summarize(calls: readonly Call[]): string[] {
  return [...Map.groupBy(calls, ({ host, status }) => `${host} answers ${status}`)].map(
    ([what, own]) => `${what} to ${own.length} calls, from ${own[0]?.key} to ${own.at(-1)?.key}`,
  )
}
