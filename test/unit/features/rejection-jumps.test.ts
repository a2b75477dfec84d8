// From the counts of workers to the jumps of a cluster.
import { expect } from 'chai'
import { RejectionHistory } from '../../../src/features/activity/rejection-history.ts'
import { findJumps } from '../../../src/features/activity/rejection-jumps.ts'
import { minuteMs, TrafficSamples } from '../../../src/features/activity/traffic-samples.ts'
import { RejectionCounts } from '../../../src/proxy/stats/rejection-counts.ts'
import { BusiestCounts } from '../../../src/proxy/stats/traffic-counts.ts'

const route = '00000000-0000-4000-8000-00000000000a'
const totals = { counts: [], gatewayBuckets: [], unrouted: 0 }

/** The requests of a minute in their order. A key is `ok`, or a plugin and maybe a consumer: `acl bob`. */
type Minute = Readonly<Record<string, number>>

/** Spreads the requests over two nodes with two workers each. The change number is that of the minute. */
function run(minutes: readonly Minute[]) {
  const nodes = [0, 1].map(() => {
    const samples = new TrafficSamples(0, totals)
    const workers = [new BusiestCounts(), new BusiestCounts()].map((all) => ({
      all,
      rejected: new RejectionCounts(all),
    }))
    return { samples, workers, history: new RejectionHistory(samples) }
  })
  const workers = nodes.flatMap((node) => node.workers)
  for (const [position, minute] of minutes.entries()) {
    let at = position * minuteMs
    for (const [kind, count] of Object.entries(minute))
      for (let i = 0; i < count; i++) {
        const [plugin = null, consumer = null] = kind.split(' ')
        const worker = workers[++at % workers.length]
        worker?.all.count(route, kind === 'ok' ? 200 : 401, 1)
        if (kind !== 'ok') worker?.rejected.count({ route, plugin, consumer, at, position })
      }
    for (const { samples, workers, history } of nodes) {
      for (const { all, rejected } of workers) {
        history.add(rejected.take(), at + 1)
        samples.addRoutes(all.take())
      }
      samples.update((position + 1) * minuteMs, totals)
      history.expire()
    }
  }
  const jumps = findJumps(
    nodes.flatMap(({ history }) => history.read()),
    minutes.length * minuteMs,
  )
  return {
    recent: nodes.reduce((sum, { history }) => sum + history.countRecent(route), 0),
    steadyAt: jumps[0]?.steadyAt,
    jumps: jumps.map(
      ({ plugin, start, before, after }) =>
        `${plugin} at ${start.position}: ${before.count}/${before.requests} to ${after.count}/${after.requests}`,
    ),
  }
}

const times = (count: number, minute: Minute): Minute[] => Array(count).fill(minute)

describe('jumps in rejections', () => {
  const cases: Readonly<Record<string, readonly [readonly Minute[], ...jumps: string[]]>> = {
    'finds one within the first minute of traffic': [[{ ok: 12, jwt: 12 }], 'jwt at 0: 0/12 to 12/12'],
    'finds the minute in which a known kind rises': [
      [...times(5, { jwt: 4, ok: 96 }), ...times(3, { jwt: 100 })],
      'jwt at 5: 20/500 to 300/300',
    ],
    'finds locked-out consumers beside a flood that the same plugin rejects': [
      [...times(5, { jwt: 2000, ok: 20 }), { jwt: 2000, 'jwt bob': 20 }],
      'jwt at 5: 0/100 to 20/20',
    ],
    'dates a second jump by its own start': [
      [{ ok: 50 }, { acl: 200 }, { ok: 900 }, { ok: 900 }, { acl: 400 }],
      'acl at 4: 200/2050 to 400/400',
    ],
    'ignores a route that has always rejected everything': [times(9, { jwt: 100 })],
    'ignores a steady share': [times(9, { jwt: 50, ok: 50 })],
    'ignores a steady flood when the accepted traffic ends': [
      [...times(9, { jwt: 50, ok: 500 }), ...times(3, { jwt: 50 })],
    ],
    'ignores a few rejections': [[{ ok: 100 }, { jwt: 9 }]],
    'ignores a small rise on a busy route': [[{ ok: 5000 }, { jwt: 200, ok: 4800 }]],
    'ends when the route accepts requests again': [
      [{ ok: 100 }, ...times(3, { jwt: 100 }), { jwt: 1, ok: 99 }],
    ],
    'ends when the rejections stop': [[{ ok: 100 }, { jwt: 100 }, ...times(5, {})]],
    'ends after an hour': [[{ ok: 100 }, ...times(60, { jwt: 20 })]],
  }
  for (const [claim, [minutes, ...jumps]] of Object.entries(cases))
    it(claim, () => expect(run(minutes).jumps).to.deep.equal(jumps))

  it("looks for the cause from a quiet route's last accepted requests on", () => {
    expect(run([{}, { ok: 20 }, ...times(9, {}), { jwt: 20 }]).steadyAt).to.equal(minuteMs)
  })

  it('counts the rejections of the current minute and the four before it', () => {
    expect(run(times(9, { jwt: 7, 'acl bob': 3, ok: 5 })).recent).to.equal(40)
  })
})
