// From the counts of workers to the jumps of a cluster.
import { expect } from 'chai'
import { RejectionHistory } from '../../../src/features/activity/rejection-history.ts'
import { findJumps } from '../../../src/features/activity/rejection-jumps.ts'
import { minuteMs, TrafficSamples } from '../../../src/features/activity/traffic-samples.ts'
import { RejectionCounts, type RejectionKind } from '../../../src/proxy/stats/rejection-counts.ts'
import { BusiestCounts } from '../../../src/proxy/stats/traffic-counts.ts'

const route = '00000000-0000-4000-8000-00000000000a'
const totals = { counts: [], gatewayBuckets: [], unrouted: 0 }

/**
 * The requests of a minute in their order. A key is `ok`, or a plugin and maybe a consumer: `acl bob`.
 * After `@` comes the change number, which is otherwise that of the minute, from 1.
 */
type Minute = Readonly<Record<string, number>>

/** Spreads the requests over two nodes with two workers each. */
function run(minutes: readonly Minute[], rejectingWorkers = 4) {
  const nodes = [0, 1].map(() => {
    const samples = new TrafficSamples(0, totals)
    const workers = [new BusiestCounts(), new BusiestCounts()].map((all) => ({
      all,
      rejected: new RejectionCounts(all),
    }))
    return { samples, workers, history: new RejectionHistory(samples) }
  })
  const workers = nodes.flatMap((node) => node.workers)
  for (const [number, minute] of minutes.entries()) {
    let at = number * minuteMs
    for (const [kind, count] of Object.entries(minute))
      for (let i = 0; i < count; i++) {
        const [name = '', change = number + 1] = kind.split('@')
        const [plugin = null, consumer = null] = name.split(' ')
        const worker = workers[++at % (name === 'ok' ? workers.length : rejectingWorkers)]
        worker?.all.count(route, name === 'ok' ? 200 : 401, 1)
        const rejection = {
          route,
          plugin,
          consumer,
          isLimit: plugin === 'limit',
          at,
          position: Number(change),
        }
        if (name !== 'ok') worker?.rejected.count(rejection)
      }
    for (const { samples, workers, history } of nodes) {
      for (const { all, rejected } of workers) {
        history.add(rejected.take(), at + 1)
        samples.addRoutes(all.take())
      }
      samples.update((number + 1) * minuteMs, totals)
      history.expire()
    }
  }
  const find = (kinds?: RejectionKind[]) =>
    findJumps(
      nodes.flatMap(({ history }) => history.read(kinds)),
      minutes.length * minuteMs,
    )
  const jumps = find(find())
  return {
    recent: nodes.reduce((sum, { history }) => sum + history.countRecent(route), 0),
    steadyAt: jumps[0]?.steadyAt,
    consumer: jumps[0]?.consumer,
    jumps: jumps.map(
      ({ plugin, start, before, after }) =>
        `${plugin} at ${start.position}: ${before.count}/${before.requests} to ${after.count}/${after.requests}`,
    ),
  }
}

const times = (count: number, minute: Minute): Minute[] => Array(count).fill(minute)

describe('jumps in rejections', () => {
  const cases: Readonly<Record<string, readonly [readonly Minute[], ...jumps: string[]]>> = {
    'finds one within the first minute of traffic': [[{ ok: 12, jwt: 12 }], 'jwt at 1: 0/12 to 12/12'],
    'finds the minute in which a known kind rises': [
      [...times(5, { jwt: 4, ok: 96 }), ...times(3, { jwt: 100 })],
      'jwt at 6: 20/500 to 300/300',
    ],
    'finds locked-out consumers beside a flood that the same plugin rejects': [
      [...times(5, { jwt: 2000, ok: 20 }), { jwt: 2000, 'jwt bob': 20 }],
      'jwt at 6: 0/100 to 20/20',
    ],
    'dates a second jump by its own start': [
      [{ ok: 50 }, { acl: 200 }, { ok: 900 }, { ok: 900 }, { acl: 400 }],
      'acl at 5: 200/2050 to 400/400',
    ],
    'names the change that began a rise, not that of a stray rejection or of a failed fix': [
      [{ 'ok@': 40, 'acl@30': 2, ok: 40, 'acl@31': 40, 'acl@32': 40 }],
      'acl at 31: 2/82 to 80/80',
    ],
    'prefers a consumer to a scanner on the same route': [
      [{ ok: 100 }, { jwt: 500, 'acl bob': 20, ok: 20 }],
      'acl at 2: 0/100 to 20/40',
    ],
    'finds a quota that is used up within the first minute': [
      [{ ok: 30, limit: 30 }],
      'limit at 1: 0/30 to 30/30',
    ],
    'ignores steady throttling from the first minute on': [times(3, { 'ok@': 40, limit: 160, ok: 120 })],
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

  it('counts the accepted requests of a node that has rejected nothing', () => {
    expect(run([{ ok: 100 }, { jwt: 40, ok: 40 }], 1).jumps).to.deep.equal(['jwt at 2: 0/100 to 40/80'])
  })

  it("looks for the cause from a quiet route's last accepted requests on", () => {
    expect(run([{}, { ok: 20 }, ...times(9, {}), { jwt: 20 }]).steadyAt).to.equal(minuteMs)
  })

  it('counts the rejections of the current minute and the four before it', () => {
    expect(run(times(9, { jwt: 7, 'acl bob': 3, ok: 5 })).recent).to.equal(40)
  })

  it('names a consumer only if it has had most of the rejections since the jump', () => {
    const consumerOf = (minute: Minute) => run([...times(5, { 'jwt bob': 1, ok: 100 }), minute]).consumer
    expect(consumerOf({ 'jwt alice': 60, 'jwt bob': 4 })).to.equal('alice')
    expect(consumerOf({ 'jwt bob': 4, 'jwt alice': 60 })).to.equal('alice')
    expect(consumerOf({ 'jwt alice': 30, 'jwt bob': 30, 'jwt carol': 8 })).to.equal(null)
  })
})

describe('jumps in rejections among many routes', () => {
  type Send = (route: number, count: number, plugin?: string, consumer?: string) => void

  const idOf = (number: number) => `${String(number).padStart(8, '0')}-0000-4000-8000-00000000000a`
  const each = (count: number, act: (route: number) => void) => {
    for (let number = 1; number <= count; number++) act(number)
  }
  const runMinutes = (minutes: number, traffic: (send: Send, minute: number) => void) => {
    const samples = new TrafficSamples(0, totals)
    const all = new BusiestCounts()
    const [rejected, history] = [new RejectionCounts(all), new RejectionHistory(samples)]
    for (let minute = 0; minute < minutes; minute++) {
      const at = minute * minuteMs
      traffic((number, count, plugin, consumer) => {
        const route = idOf(number)
        for (let i = 0; i < count; i++) {
          all.count(route, plugin ? 401 : 200, 1)
          if (plugin)
            rejected.count({ route, plugin, consumer: consumer ?? null, isLimit: false, at, position: 1 })
        }
      }, minute)
      history.add(rejected.take(), at + 1)
      samples.addRoutes(all.take())
      samples.update(at + minuteMs, totals)
      history.expire()
    }
    const series = history.read()
    return { series, jumped: findJumps(series, minutes * minuteMs).map(({ route }) => route) }
  }

  it('finds an anonymous one beside steady rejections of consumers', () => {
    const { jumped } = runMinutes(12, (send, minute) => {
      each(40, (route) => send(route, 20))
      each(40, (route) => send(route, 1, 'acl', 'bob'))
      send(0, 100, minute < 10 ? undefined : 'key-auth')
    })
    expect(jumped).to.deep.equal([idOf(0)])
  })

  it("finds a consumer's after a scanner has tried more routes than are counted", () => {
    const { jumped } = runMinutes(4, (send, minute) => {
      if (minute >= 2) each(2500, (route) => send(route, 1, 'key-auth'))
      send(0, 100, minute < 2 ? undefined : 'acl', 'alice')
    })
    expect(jumped).to.deep.equal([idOf(0)])
  })

  it('invents none from the rejections that it has dropped @slow', () => {
    const { jumped } = runMinutes(12, (send) => {
      each(1200, (route) => send(route, 10, 'key-auth'))
      each(1200, (route) => send(route, 10))
    })
    expect(jumped).to.deep.equal([])
  })

  it('shortens its history when it is too large @slow', () => {
    const { series, jumped } = runMinutes(40, (send) => each(1000, (route) => send(route, 3, 'key-auth')))
    expect([series[0]?.periods.length, jumped]).to.deep.equal([30, []])
  })
})
