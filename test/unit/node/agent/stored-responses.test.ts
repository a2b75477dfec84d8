import { expect } from 'chai'
import { SharedCache, sharedCacheBuffer } from '../../../../src/base/shared-cache.ts'
import { StoredResponses } from '../../../../src/node/agent/stored-responses.ts'
import type { NodeReply } from '../../../../src/reports/node-reports.ts'
import { ManualClock } from '../../../support/manual-clock.ts'

const key = SharedCache.keyOf('a')

describe('StoredResponses', () => {
  let clock: ManualClock
  let nodes: Map<string, { cache: SharedCache; responses: StoredResponses; isAway: boolean }>
  /** Resolves once the nodes were asked so many times. */
  let asked: { times: number; wait: PromiseWithResolvers<void> }

  beforeEach(() => {
    clock = new ManualClock()
    nodes = new Map()
    asked = { times: 0, wait: Promise.withResolvers() }
    for (const name of ['a', 'b', 'c']) {
      const cache = new SharedCache(sharedCacheBuffer(10_000))
      const cluster = { name, ask }
      nodes.set(name, {
        cache,
        responses: new StoredResponses(
          () => cache,
          () => cluster,
          clock,
        ),
        isAway: false,
      })
      store(name)
    }
  })

  async function ask(method: string, params: unknown): Promise<ReadonlyMap<string, NodeReply>> {
    const replies = [...nodes].map(([name, { responses, isAway }]): [string, NodeReply] => [
      name,
      isAway ? { error: 'away' } : { value: responses.answers[method]?.(params) },
    ])
    asked.times++
    asked.wait.resolve()
    asked.wait = Promise.withResolvers()
    return new Map(replies)
  }

  const node = (name: string) => nodes.get(name) as NonNullable<ReturnType<typeof nodes.get>>
  const store = (name: string) => node(name).cache.set(key, [Buffer.alloc(1)], node(name).cache.purges)
  const holders = () => [...nodes.keys()].filter((name) => node(name).cache.get(key) !== undefined)

  async function pass(): Promise<void> {
    const { promise } = asked.wait
    clock.advance(5000)
    await promise
    // What follows on the replies.
    await new Promise(setImmediate)
  }

  it('drops responses everywhere, and names who cannot be reached', async () => {
    node('b').isAway = true
    const purge = await node('a').responses.purge(key)
    expect(purge).deep.equal({ applied: 2, of: 3, lagging: ['b'], isFound: true })
    expect(holders()).deep.equal(['b'])
  })

  it('reaches them when they are back, and leaves the others alone', async () => {
    node('b').isAway = true
    await node('a').responses.purge()
    store('c')
    await pass()
    expect(holders()).deep.equal(['b', 'c'])
    node('b').isAway = false
    await pass()
    expect(holders()).deep.equal(['c'])
    expect([asked.times, clock.pending]).deep.equal([3, 0])
  })
})
