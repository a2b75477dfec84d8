// A shadow run across nodes with scripted workers, and its printed report.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import type { ShadowPlan } from '../../../src/admin/declarative/planning/shadow-plan.ts'
import type { Member } from '../../../src/cluster/membership/member.ts'
import { ClusterShadow } from '../../../src/features/shadow/cluster-shadow.ts'
import { NodeShadow } from '../../../src/features/shadow/node-shadow.ts'
import type { WorkerPool } from '../../../src/node/workers/worker-pool.ts'
import type { ShadowOrder } from '../../../src/proxy/dry-run/shadow-run.ts'
import { shadowLines } from '../../../src/reports/shadow-messages.ts'
import type { ShadowGroup, ShadowReport } from '../../../src/reports/shadow-report.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

/** A node whose worker compares one request between two polls. */
class ScriptedNode {
  position = 7
  worker: 'running' | 'blocked' | 'failed' = 'running'
  groups: ShadowGroup[] = []
  /** The requests that meet a limit before each poll. The last number repeats. */
  limited = [0]
  order: ShadowOrder | undefined
  startedAtMs: number | undefined
  answer: (params: unknown) => Promise<unknown>

  constructor(clock: ManualClock) {
    const workers = {
      state: { wanted: 1 },
      notifyAll: (_: string, order?: ShadowOrder) => {
        this.order = order
        if (order) this.startedAtMs = clock.now()
      },
      collect: async (_: string, _args: [], add: (taken: unknown) => void) => {
        if (this.worker === 'failed') add('failed')
        if (this.worker !== 'running') return
        const limited = { limit: this.limited.length > 1 ? this.limited.shift() : this.limited[0] }
        add({ requests: 1, compared: 1, represented: 1, groups: this.groups.splice(0), limited })
      },
    }
    const shadow = new NodeShadow({
      workers: workers as unknown as WorkerPool,
      clock,
      position: () => this.position,
    })
    this.answer = (params) => shadow.handleCall(params)
  }
}

function groupOf(kind: ShadowGroup['kind'], name = 'orders'): ShadowGroup {
  const side = { route: { id: name, name }, service: null, status: null, plugin: null }
  const example = { requests: 1, method: 'GET', path: '/' }
  return { kind, before: side, after: side, without: [], is_certain: true, is_mixed: false, ...example }
}

describe('a shadow run across nodes', () => {
  let clock: ManualClock
  let a: ScriptedNode
  let b: ScriptedNode
  let leaving: AbortController

  beforeEach(() => {
    clock = new ManualClock()
    a = new ScriptedNode(clock)
    b = new ScriptedNode(clock)
    leaving = new AbortController()
  })

  async function run(patches = 'rows', planned: Partial<ShadowPlan> = {}): Promise<ShadowReport> {
    const cluster = {
      nodeNames: () => ['b', 'a'],
      members: () => [{ name: 'a', status: 'alive', life: 1 } as Member],
      call: (name: string, _: string, params: unknown) => (name === 'a' ? a : b).answer(params),
    }
    const plan = {
      patches,
      routes: [],
      notJudged: [],
      guardChanges: [],
      risks: [],
      keptLimits: [],
      changesTargets: false,
      underThreshold: [],
      ...planned,
    }
    const options = { cluster, clock, id: 'run', plan, position: 7, durationMs: 3000, signal: leaving.signal }
    const running = new ClusterShadow({ ...options, choices: {}, plugins: [] }).run()
    while (!(await Promise.race([running, nextTurn()]))) clock.advance(500)
    return running
  }

  async function outcome(): Promise<string> {
    const { outcome, unanswered } = await run()
    return [outcome, ...unanswered.map(({ node, state }) => `${node} ${state}`)].join(', ')
  }

  const words = async () => shadowLines(await run(), (name) => `node-${name}`).join('\n')
  const silence = { answer: () => Promise.reject(new Error('timeout')) }

  it('runs for a second on the oldest node alone, and ends on all nodes', async () => {
    expect(await outcome()).to.equal('passed')
    expect([a.startedAtMs, b.startedAtMs, clock.now()]).to.deep.equal([0, 1000, 4000])
    expect([a.order, b.order, clock.pending]).to.deep.equal([undefined, undefined, 0])
  })

  const faults: [title: string, ofA: object, ofB: object, expected: string][] = [
    [
      'a first node with a blocked worker',
      { worker: 'blocked' },
      {},
      'inconclusive, a interrupted, b unasked',
    ],
    ['a later node with a blocked worker', {}, { worker: 'blocked' }, 'inconclusive, b interrupted'],
    ['a reload', {}, { worker: 'failed' }, 'inconclusive, b interrupted'],
    ['a slow pattern', { groups: [groupOf('slow')] }, {}, 'stopped, b unasked'],
    ['a silent first node', silence, {}, 'passed, a silent'],
    ['silent nodes alone', silence, silence, 'inconclusive, a silent, b silent'],
    [
      'an invalid answer',
      {},
      { answer: async () => ({ state: 'running', findings: 1 }) },
      'passed, b silent',
    ],
    ['a node that never catches up', { position: 6 }, {}, 'passed, a silent'],
    ['a first node without a proxy', { answer: async () => ({ state: 'no-proxy' }) }, {}, 'passed'],
  ]
  for (const [title, ofA, ofB, expected] of faults)
    it(`reports "${expected}" for ${title}`, async () => {
      Object.assign(a, ofA)
      Object.assign(b, ofB)
      expect(await outcome()).to.equal(expected)
    })

  it('gives a lagging node the plan and the full duration once it has caught up', async () => {
    b.position = 6
    clock.after(20_000, () => b.position++)
    expect([await outcome(), b.startedAtMs, clock.now()]).to.deep.equal(['passed', 20_000, 23_000])
  })

  it('keeps the findings of a node that stops replying, whose run expires', async () => {
    b.groups = [groupOf('refused')]
    clock.after(2000, () => Object.assign(b, silence))
    expect([await outcome(), b.order?.patches]).to.deep.equal(['stopped, b silent', 'rows'])
    clock.advance(10_000)
    expect(b.order).to.equal(undefined)
  })

  it('does not pass if a node dies with the plan in its workers', async () => {
    clock.after(2000, () => Object.assign(b, silence))
    expect(await outcome()).to.equal('inconclusive, b silent')
  })

  const outcomeOfLimit = async (perSecond: number) =>
    (await run('rows', { risks: [{ label: 'limit', kind: 'limit', id: 'limit', perSecond }] })).outcome

  for (const [perSecond, expected] of [
    [39, 'inconclusive'],
    [41, 'passed'],
  ] as const)
    it(`reports "${expected}" if 40 requests a second meet a limit of ${perSecond}, although one node runs longer`, async () => {
      for (const node of [a, b]) node.limited = [0, 10]
      expect(await outcomeOfLimit(perSecond)).to.equal(expected)
    })

  it('passes a daily limit that a single request has met', async () => {
    b.limited = [0, 1, 0]
    expect(await outcomeOfLimit(1000 / 86_400)).to.equal('passed')
  })

  it('loads each part once if calls are repeated', async () => {
    const { answer } = a
    a.answer = (params) => answer(params).then(() => answer(params))
    let length: number | undefined
    clock.after(500, () => {
      length = a.order?.patches.length
    })
    await run('x'.repeat(250_000))
    expect(length).to.equal(250_000)
  })

  it('ends when its caller disconnects', async () => {
    clock.after(1500, () => leaving.abort())
    await run()
    expect([a.order, b.order, clock.now()]).to.deep.equal([undefined, undefined, 1500])
  })

  it('loses no kind of difference and no request beyond 100 groups, and prints a blocking group first', async () => {
    a.groups = Array.from({ length: 150 }, (_, i) => groupOf('path', `r${i}`))
    b.groups = [groupOf('unauthenticated')]
    const report = await run()
    expect(report.groups.map(({ requests }) => requests)).to.deep.equal([1, 50, ...Array(100).fill(1)])
    const lines = shadowLines(report, String)
    expect(lines[1]).to.match(/^! .*route orders.*other routes/)
    expect(lines.at(-2)).to.include('92 more')
  })

  it('lists unresponsive nodes in its report, and does not treat them as harmless', async () => {
    for (const node of [a, b]) Object.assign(node, silence)
    expect(await words())
      .to.include('0 of 2 nodes')
      .and.include('Nothing is known')
      .and.include('node-b')
  })

  it('prints the rejecting plugin, a small share and an uncertain result, but no control character', async () => {
    const group = groupOf('refused')
    const after = { ...group.after, status: 403, plugin: 'acl' }
    a.groups = [{ ...group, after, requests: 0.01, is_certain: false, path: '/\u001b[2J' }]
    expect(await words())
      .to.match(/! +<1 % probably .*403 from acl/)
      .and.not.include('\u001b')
  })
})
