import { expect } from 'chai'
import { systemRandom } from '../../../src/base/random.ts'
import { CorrectionLock } from '../../../src/features/limit-usage/correction-lock.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

describe('the lock on corrections of a caller', () => {
  let clock: ManualClock
  let nodes: Map<string, CorrectionLock>
  let started: string[]

  const join = (name: string) => {
    const queryAll = async (method: string, params: unknown) => {
      const replies = new Map()
      if (nodes.get(name) !== lock) return replies
      for (const [node, { answers }] of nodes) replies.set(node, { value: await answers[method]?.(params) })
      return replies
    }
    const lock: CorrectionLock = new CorrectionLock({ queryAll }, { clock, random: systemRandom })
    nodes.set(name, lock)
  }
  /** The correction runs until `end` is called. */
  const correct = (node: string, name: string, isAbandoned = () => false) => {
    const { promise, resolve } = Promise.withResolvers<void>()
    const run = () => {
      started.push(name)
      return promise
    }
    const outcome = nodes.get(node)?.hold('bob', isAbandoned, run)
    return { end: resolve, status: outcome?.then(() => 200).catch(({ response }) => response.status) }
  }
  const pass = async (ms: number) => {
    for (let passed = 0; passed <= ms; passed += 100) {
      await new Promise((resolve) => setImmediate(resolve))
      clock.advance(100)
    }
  }

  beforeEach(() => {
    clock = new ManualClock()
    nodes = new Map()
    started = []
    for (const name of ['b', 'c']) join(name)
  })

  it("runs a node's corrections in their order, without those whose clients have given up", async () => {
    const first = correct('b', 'first')
    await pass(100)
    let hasLeft = false
    const abandoned = correct('c', 'abandoned', () => hasLeft)
    for (const name of ['second', 'third']) correct('c', name).end()
    await pass(500)
    hasLeft = true
    first.end()
    await pass(500)
    expect([started, await abandoned.status]).to.deep.equal([['first', 'second', 'third'], 503])
  })

  it('stays with a slow holder, even if a node joins that does not know it', async () => {
    correct('b', 'slow')
    await pass(100)
    join('a')
    const waiting = correct('a', 'waiting')
    await pass(31_000)
    expect([started, await waiting.status]).to.deep.equal([['slow'], 503])
  })

  it('ends ten seconds after its holder has crashed', async () => {
    correct('b', 'crashed')
    await pass(100)
    nodes.delete('b')
    correct('c', 'next')
    await pass(9000)
    expect(started).to.deep.equal(['crashed'])
    await pass(1500)
    expect(started).to.deep.equal(['crashed', 'next'])
  })
})
