// The most revealing injected faults, on three real nodes under load; `npm run faults` runs all of them
// (faults/README.md).
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { root } from '../../support/sources.ts'
import { checkHistory } from './checker.ts'
import { FaultCluster } from './fault-cluster.ts'
import { type Fault, faults } from './faults.ts'
import { type Committed, History, type ProxyResponse, type Write } from './history.ts'
import { pagePath } from './report.ts'

describe('cluster under load', () => {
  let trial: FaultCluster

  before(async () => {
    trial = await FaultCluster.start()
  })
  after(() => trial?.remove())

  for (const name of [
    'a node is paused for 6 s (SIGSTOP)',
    'Postgres is killed and restarted',
    'connections to Postgres break, 20 per second',
    'a program on the port of a dead node answers garbage and sends it to the other nodes',
  ]) {
    it(`loses no write and serves nothing stale while ${name}`, async () => {
      const fault = faults.find((one) => one.name === name) as Fault
      const { lost, stale, untrue, failed, writes } = await trial.observe(fault.inflict)
      expect({ lost, stale, untrue, failed }).to.deep.equal({ lost: [], stale: [], untrue: [], failed: {} })
      expect(writes.complete).to.be.above(0)
    })
  }
})

describe('verification of client observations', () => {
  const at = (times: Partial<ProxyResponse>): ProxyResponse => ({
    register: 'r',
    node: 0,
    sentAt: 30,
    endedAt: 31,
    status: 200,
    ...times,
  })
  const write = (value: string, change: Partial<Write> = {}): Write => ({
    register: 'r',
    value,
    node: 0,
    sentAt: 10,
    endedAt: 20,
    outcome: 'complete',
    lagging: [],
    ...change,
  })
  const log: readonly Committed[] = ['r-1', 'r-2', 'r-3'].map((value, i) => ({
    register: 'r',
    value,
    position: i + 1,
  }))
  const judged = (
    writes: readonly Write[],
    answers: readonly ProxyResponse[],
    last: readonly ProxyResponse[] = [],
  ) => {
    const history = new History()
    history.writes.push(...writes)
    history.answers.push(...answers)
    return checkHistory(history, log, last)
  }

  it('finds an acknowledged change that is missing from the log', () => {
    expect(judged([write('r-9')], []).lost).to.have.length(1)
    expect(judged([write('r-9', { outcome: 'unknown' })], []).lost).to.deep.equal([])
  })

  it('finds a node that ends with an old value', () => {
    expect(judged([], [], [at({ shown: 'r-2' })]).lost).to.have.length(1)
    expect(judged([], [], [at({ shown: 'r-3' })]).lost).to.deep.equal([])
  })

  it('finds a failed write that is in the log', () => {
    expect(judged([write('r-2', { outcome: 'refused' })], []).untrue).to.have.length(1)
  })

  it('finds a stale response to a request after an acknowledged write', () => {
    expect(judged([write('r-2')], [at({ shown: 'r-1' })]).stale).to.have.length(1)
    expect(judged([write('r-2')], [at({ shown: 'r-2' })]).stale).to.deep.equal([])
    expect(judged([write('r-2')], [at({ shown: 'r-1', sentAt: 19 })]).stale, 'asked before').to.deep.equal([])
    expect(judged([write('r-2')], [at({ shown: 'r-7' })]).stale, 'never written').to.have.length(1)
  })

  it('allows a stale response from nodes that the write has listed as lagging', () => {
    const incomplete = write('r-2', { outcome: 'incomplete', lagging: [1] })
    expect(judged([incomplete], [at({ shown: 'r-1', node: 1 })])).to.deep.include({ stale: [], older: 1 })
    expect(judged([incomplete], [at({ shown: 'r-1', node: 2 })]).stale).to.have.length(1)
  })

  it('finds a valid key that was rejected, unless the next key may already have replaced it', () => {
    const next = write('r-3', { sentAt: 40, endedAt: 50 })
    expect(judged([write('r-2'), next], [at({ status: 403, denied: 'r-2' })]).stale).to.have.length(1)
    const late = at({ status: 403, denied: 'r-2', endedAt: 41 })
    expect(judged([write('r-2'), next], [late]).stale).to.deep.equal([])
    expect(judged([write('r-2'), next], [at({ status: 403, denied: 'r-1' })]).stale).to.deep.equal([])
  })
})

describe('table of faults', () => {
  it('lists each fault in the table', () => {
    const page = readFileSync(join(root, pagePath), 'utf8')
    expect(faults.filter(({ name }) => !page.includes(`| ${name} |`)).map(({ name }) => name)).to.deep.equal(
      [],
    )
  })
})
