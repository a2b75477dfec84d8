// Tests the watch for rising errors after a configuration change, on seeded traffic of three nodes and a
// simulated clock.
import { expect } from 'chai'
import { type WatchResult, watchResponses } from '../../../../src/admin/history/response-watch.ts'
import type { ResponseList } from '../../../../src/reports/cluster-activity.ts'
import type { TouchedRoute } from '../../../../src/reports/configuration-change.ts'
import { randomFor } from '../../../simulation/chance.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

/** Requests a second on each node, and the shares of them that fail. */
interface Flow {
  readonly perSecond: number
  readonly errors?: number
  readonly refusals?: number
  /** Makes the flow a variant of the route `shop`. */
  readonly variant?: 'canary' | 'original'
}

/** By the id of the route. The flow `unrouted` finds no route. */
type Flows = Readonly<Record<string, Flow>>

interface Scene {
  readonly touched: Readonly<Record<string, TouchedRoute['action']>>
  readonly canary?: 'only' | 'also'
  readonly before: Flows
  /** @param second  the time since the change */
  readonly after: (second: number) => Flows
  /** Runs before each reading, and may change the nodes or throw. */
  readonly onRead?: (second: number, nodes: Map<string, NodeCounts>, interrupt: () => void) => void
}

const zero = () => ({ requests: 0, errors: 0, client_errors: 0 })

class NodeCounts {
  seconds = 0
  unrouted = 0
  readonly all = zero()
  readonly routes: Record<string, ReturnType<typeof zero>> = {}
  readonly variants = { canary: { shop: zero() }, original: { shop: zero() } }

  /** Arrivals follow a Poisson process. */
  passSecond(flows: Flows, chance: () => number): void {
    this.seconds++
    for (const [id, flow] of Object.entries(flows)) {
      const gap = () => -Math.log(1 - chance()) / flow.perSecond
      for (let at = gap(); at < 1; at += gap()) this.#count(flow.variant ? 'shop' : id, flow, chance())
    }
  }

  #count(id: string, { errors = 0, refusals = 0, variant }: Flow, drawn: number): void {
    if (id === 'unrouted') this.unrouted++
    else this.routes[id] ??= zero()
    for (const counts of [
      this.all,
      this.routes[id] ?? zero(),
      variant ? this.variants[variant].shop : zero(),
    ]) {
      counts.requests++
      if (drawn < errors) counts.errors++
      else if (drawn < errors + refusals || id === 'unrouted') counts.client_errors++
    }
  }
}

function watch(scene: Scene, seed = 1): Promise<WatchResult> {
  const random = randomFor(seed, 'traffic')
  const nodes = new Map(['a', 'b', 'c'].map((name) => [name, new NodeCounts()]))
  const pass = (flows: Flows) => {
    for (const node of nodes.values()) node.passSecond(flows, () => random.fraction())
  }
  const reading = (): ResponseList => ({
    since: 0,
    data: [...nodes].map(([node, counts]) => ({ node, ...structuredClone(counts) })),
    unanswered: ['a', 'b', 'c'].filter((name) => !nodes.has(name)),
  })
  for (let second = 0; second < 270; second++) pass(scene.before)
  const clock = new ManualClock()
  let second = 0
  clock.sleep = async (ms) => {
    clock.advance(ms)
    for (; second + 1 <= clock.now() / 1000; second++) pass(scene.after(second))
  }
  const interrupt = new AbortController()
  return watchResponses({
    routes: Object.entries(scene.touched).map(([id, action]) => ({
      id,
      name: id,
      action,
      ...(scene.canary && { canary: scene.canary }),
    })),
    before: reading(),
    durationMs: 60_000,
    clock,
    signal: interrupt.signal,
    async read() {
      scene.onRead?.(second, nodes, () => interrupt.abort())
      return reading()
    },
  })
}

/** The route `shop` is updated, and its flow changes at once. */
function shop(before: Flow, after: Flow, others: Flows = {}): Scene {
  return { touched: { shop: 'update' }, before: { shop: before }, after: () => ({ shop: after, ...others }) }
}

async function resultsOf(scene: Scene, length = 10): Promise<string[]> {
  const runs = await Promise.all(Array.from({ length }, (_, seed) => watch(scene, seed)))
  return [...new Set(runs.map(({ verdict }) => verdict))]
}

const risesOf = ({ rises }: WatchResult) => rises.map(({ kind, route }) => [kind, route?.id])

const fine = { perSecond: 3 }
const flaky = { perSecond: 3, errors: 0.05 }
const broken = { perSecond: 3, errors: 1 }

describe('the error watch after a change', () => {
  it('accepts a harmless change in 50 of 50 runs, even on a route that always has 5% errors @slow', async () => {
    expect(await resultsOf(shop(fine, fine), 50)).to.deep.equal(['steady'])
    expect(await resultsOf(shop(flaky, flaky), 50)).to.deep.equal(['steady'])
  })

  const harmless: Readonly<Record<string, Scene>> = {
    'on a quiet route that always has 5 % errors': shop(
      { ...flaky, perSecond: 0.2 },
      { ...flaky, perSecond: 0.2 },
    ),
    'on a route that always refuses half': shop({ ...fine, refusals: 0.5 }, { ...fine, refusals: 0.5 }),
    'while the traffic grows fivefold': shop(flaky, { ...flaky, perSecond: 15 }),
    'while another route fails': shop(fine, fine, { other: broken }),
    'while a scanner begins': shop(fine, fine, { unrouted: { perSecond: 10 } }),
    'whose service fails for a second': {
      ...shop(fine, fine),
      after: (second) => ({ shop: second === 20 ? broken : fine }),
    },
    'while the clients pause and a scanner goes on': {
      touched: { shop: 'update' },
      before: { shop: fine, unrouted: fine },
      after: () => ({ shop: { perSecond: 0.3 }, unrouted: fine }),
    },
    'that replaces a route by one with the same failures': {
      touched: { old: 'delete', shop: 'create' },
      before: { old: { ...flaky, refusals: 0.3 }, other: fine, unrouted: { perSecond: 1 } },
      after: () => ({ shop: { ...flaky, refusals: 0.3 }, other: fine, unrouted: { perSecond: 1 } }),
    },
    'that adds a route which refuses strangers': {
      touched: { shop: 'create' },
      before: { other: fine },
      after: () => ({ other: fine, shop: { ...fine, refusals: 0.9 } }),
    },
    'that deletes an unused route': {
      touched: { old: 'delete' },
      before: { other: fine },
      after: () => ({ other: fine, unrouted: fine }),
    },
  }
  for (const [name, scene] of Object.entries(harmless)) {
    it(`accepts a change ${name}`, async () => {
      expect(await resultsOf(scene)).to.deep.equal(['steady'])
    })
  }

  const deleted: Scene = {
    touched: { shop: 'delete' },
    before: { shop: { perSecond: 0.5 }, other: { perSecond: 10 }, unrouted: { perSecond: 0.1 } },
    after: () => ({ other: { perSecond: 10 }, unrouted: { perSecond: 0.6 } }),
  }
  const harmful: Readonly<Record<string, Scene>> = {
    'fails all requests': shop(flaky, broken),
    'raises errors from 5 to 20 %': shop(flaky, { ...flaky, errors: 0.2 }),
    'refuses all requests': shop(fine, { ...fine, refusals: 1 }),
    'deletes a route with 5 % of the traffic': deleted,
    'takes half of its paths from a route': shop(fine, { perSecond: 1.5 }, { unrouted: { perSecond: 1.5 } }),
    'adds a route that fails': {
      touched: { shop: 'create' },
      before: { other: flaky },
      after: () => ({ other: flaky, shop: broken }),
    },
    'replaces a route by one that refuses all': {
      touched: { old: 'delete', shop: 'create' },
      before: { old: fine },
      after: () => ({ shop: { ...fine, refusals: 1 } }),
    },
  }
  for (const [name, scene] of Object.entries(harmful)) {
    it(`detects a change that ${name}`, async () => {
      expect(await resultsOf(scene)).to.deep.equal(['worse'])
    })
  }

  it('ends within seconds if most requests fail, and otherwise takes the full duration', async () => {
    const severe = await watch(shop(fine, broken))
    expect([risesOf(severe), severe.watchedMs <= 3000]).to.deep.equal([[['errors', 'shop']], true])
    expect(await watch(shop(fine, { ...fine, errors: 0.2 }))).to.include({
      verdict: 'worse',
      watchedMs: 60_000,
    })
  })

  it('reports the requests that match no route after a delete', async () => {
    expect(risesOf(await watch(deleted))).to.deep.equal([['unrouted', undefined]])
  })

  it('evaluates low-traffic routes together', async () => {
    const ids = Array.from({ length: 20 }, (_, i) => `route-${i}`)
    const each = <T>(value: T) => Object.fromEntries(ids.map((id) => [id, value]))
    const quiet = { perSecond: 0.01 }
    const watched = await watch({
      touched: each(null),
      before: each(quiet),
      after: () => each({ ...quiet, errors: 1 }),
    })
    expect(risesOf(watched)).to.deep.equal([['errors', undefined]])
  })

  it('does not evaluate a route with too few requests before or after', async () => {
    const rare = { perSecond: 0.003 }
    for (const scene of [shop(rare, broken), shop(fine, { ...rare, errors: 1 })]) {
      const { verdict, unjudged } = await watch(scene)
      expect([verdict, unjudged.map(({ id }) => id)]).to.deep.equal(['too-few', ['shop']])
    }
  })

  it('does not count the earlier responses of a node that replies late as responses after the change', async () => {
    let late: NodeCounts | undefined
    const { after } = await watch({
      ...shop(broken, fine),
      onRead(second, nodes) {
        late ??= nodes.get('c')
        if (second < 10) nodes.delete('c')
        else nodes.set('c', late as NodeCounts)
      },
    })
    expect(after.errors).to.equal(0)
  })

  it('keeps the counts of a node that restarts, and reports a node that has disappeared', async () => {
    const { verdict, unanswered } = await watch({
      ...shop(fine, fine),
      after: (second) => ({ shop: second < 30 ? { ...fine, errors: 0.3 } : fine }),
      onRead(second, nodes) {
        if (second < 30 || !nodes.delete('c')) return
        for (const name of ['a', 'b']) nodes.set(name, new NodeCounts())
      },
    })
    expect([verdict, unanswered]).to.deep.equal(['worse', ['c']])
  })

  it('tolerates readings that fail, and reports the failure of the last one', async () => {
    const away = new Error('away')
    const failing = (isUnreachable: (second: number) => boolean): Scene => ({
      ...shop(fine, broken),
      onRead(second) {
        if (isUnreachable(second)) throw away
      },
    })
    expect(await watch(failing((second) => second > 0 && second < 20))).to.include({
      verdict: 'worse',
      failure: undefined,
    })
    expect(await watch(failing((second) => second > 0))).to.include({ verdict: 'too-few', failure: away })
  })

  it('ends when it is interrupted', async () => {
    const onRead: Scene['onRead'] = (second, _, interrupt) => second === 5 && interrupt()
    expect(await watch({ ...shop(fine, fine), onRead })).to.include({ watchedMs: 5000 })
  })
})

describe('the watch of a canary @slow', () => {
  /** The route has had no errors before the change. */
  const split = (share: number, canaryErrors: number, originalErrors: number, perSecond = 30): Scene => ({
    touched: { shop: null },
    canary: 'only',
    before: { shop: fine },
    after: () => ({
      canary: { variant: 'canary', perSecond: perSecond * share, errors: canaryErrors },
      original: { variant: 'original', perSecond: perSecond * (1 - share), errors: originalErrors },
    }),
  })
  const strayRefusals: Scene = {
    ...split(1, 1, 0),
    after: (second) => ({
      canary: { variant: 'canary', perSecond: 30, errors: 1 },
      original: { variant: 'original', perSecond: second === 0 ? 0.5 : 0, refusals: 1 },
    }),
  }
  const cases: readonly (readonly [string, Scene, string])[] = [
    ['undoes a failing canary of 2 %', split(0.02, 1, 0), 'worse'],
    ['undoes a failing canary of 100 %', split(1, 1, 0), 'worse'],
    ["undoes a failing canary although the original's few requests get 4xx", strayRefusals, 'worse'],
    ['leaves a healthy canary', split(0.02, 0, 0), 'steady'],
    ['leaves a canary if both variants have 5 % errors', split(0.02, 0.05, 0.05), 'steady'],
    ['leaves a small canary in an outage of both', split(0.02, 1, 1), 'steady'],
    ['leaves a large canary in an outage of both', split(0.9, 1, 1, 4), 'steady'],
    ['undoes a wider change that breaks both', { ...split(0.02, 1, 1), canary: 'also' }, 'worse'],
    ['does not call a canary without requests healthy', split(0, 0, 0), 'too-few'],
  ]
  for (const [claim, scene, verdict] of cases)
    it(`${claim}, in 50 of 50 runs`, async () => {
      expect(await resultsOf(scene, 50)).deep.equal([verdict])
    })

  it('queries open requests by their age, since the clocks of nodes can differ', async () => {
    const before = { since: 7, data: [], unanswered: [] }
    const clock = new ManualClock()
    clock.sleep = async (ms) => void (await clock.advance(ms))
    const asked: string[] = []
    const read = async (since: number, openMs: number) => {
      asked.push(`${since} ${openMs}`)
      return before
    }
    await watchResponses({
      routes: [],
      before,
      durationMs: 2000,
      read,
      clock,
      signal: new AbortController().signal,
    })
    expect(asked).deep.equal(['7 0', '7 1000', '7 2000'])
  })
})
