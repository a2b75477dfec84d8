import { expect } from 'chai'
import { ProblemGauge } from '../../../src/features/problems/problem-gauge.ts'
import type { NodeStatus } from '../../../src/node/control/control.ts'
import { datastoreProblem, type RowProblem } from '../../../src/reports/row-problem.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

const healthy: NodeStatus = {
  pid: 1,
  version: '0.8.0',
  name: 'a',
  uptimeMs: 0,
  ready: true,
  position: 1,
  workers: { running: 2, wanted: 2 },
  listeners: {},
  datastore: 'postgres',
  datastoreAnswers: true,
}

function route(id: string, closes: boolean): RowProblem {
  return { entity: 'routes', id, name: 'shop', field: null, closes, reason: 'broken' }
}

function gaugeOf(status: Partial<NodeStatus>, compare = async (): Promise<Partial<NodeStatus>> => ({})) {
  const clock = new ManualClock()
  const calls: string[] = []
  const gauge = new ProblemGauge({
    readStatus: async () => ({ ...healthy, ...status }),
    compareNodes: () => {
      calls.push('compare')
      return compare()
    },
    checkLogin: async () => void calls.push('login'),
    clock,
  })
  const read = async () =>
    (await gauge.read())
      .filter(({ value }) => value > 0)
      .map(({ labels: { severity, kind, subject }, value }) => `${value} ${severity} ${kind} ${subject}`)
  return { gauge, clock, calls, read }
}

describe('the gauge of problems', () => {
  it('has a zero for each severity on a healthy node', async () => {
    const series = await gaugeOf({}).gauge.read()
    expect(series.map(({ labels, value }) => `${labels.severity} ${value}`)).to.eql([
      'critical 0',
      'warning 0',
    ])
  })

  it('counts nothing for a node that starts or stops', async () => {
    expect(await gaugeOf({ ready: false, workers: { running: 0, wanted: 2 } }).read()).to.eql([])
  })

  const cases: readonly (readonly [string, Partial<NodeStatus>])[] = [
    ['1 critical routes shop (7)', { problems: [route('7', true)] }],
    ['2 warning routes shop (7)', { problems: [route('7', false), route('7', false)] }],
    ['1 critical datastore login', { problems: [{ ...datastoreProblem('login', ''), critical: true }] }],
    ['1 critical datastore unreachable', { datastoreAnswers: false }],
    ['1 critical datastore full', { datastoreFault: { condition: 'full', message: '', hint: '' } }],
    ['1 critical datastore link', { datastoreAnswers: false, link: { failure: { message: '' } } }],
    ['1 warning cluster unable-nodes', { unableNodes: [{ name: 'b', rows: 1, missingPlugins: [] }] }],
    ['1 warning cluster enforce_rbac', { accessDifferences: [{ setting: 'enforce_rbac', groups: [] }] }],
    ['1 warning cluster same-address', { sameAddress: ['b'] }],
    ['1 critical node waiting', { waitsFor: 'no answer' }],
    ['1 critical node unregistered', { excluded: { message: '' } }],
    ['1 critical node workers', { workers: { running: 0, wanted: 2 } }],
    ['1 warning node workers', { workers: { running: 1, wanted: 2 } }],
    ['1 critical node hanging-workers', { workers: { running: 2, wanted: 2, hanging: 1 } }],
    ['1 warning node failed-copy', { copy: { state: 'failed' } }],
    ['1 warning node started-from-copy', { copy: { state: 'complete', resumedMs: 5 } }],
  ]
  for (const [series, status] of cases)
    it(`counts ${series}`, async () => expect(await gaugeOf(status).read()).to.eql([series]))

  it('counts all of 5,000 problems in a bounded number of series', async () => {
    const problems = Array.from({ length: 5000 }, (_, at) => route(String(at), true))
    const series = await gaugeOf({ problems }).read()
    expect([series.length, series.at(-1)]).to.eql([101, '4900 critical routes other'])
  })

  it('checks the login and the other nodes only for a scrape, and at most once a minute', async () => {
    const { clock, calls, read } = gaugeOf({}, async () => ({ sameAddress: ['b'] }))
    clock.advance(3_600_000)
    expect(calls).to.eql([])
    await read()
    clock.advance(59_999)
    expect(await read()).to.eql(['1 warning cluster same-address'])
    expect(calls).to.eql(['login', 'compare'])
    clock.advance(1)
    await read()
    expect(calls).to.have.length(4)
  })

  it('does not wait for the other nodes, nor fail with them', async () => {
    for (const compare of [() => new Promise<never>(() => {}), () => Promise.reject(new Error('lost'))]) {
      const { clock, read } = gaugeOf({}, compare)
      clock.advance(60_000)
      expect(await read()).to.eql([])
    }
  })
})
