import { expect } from 'chai'
import { endEverywhere, endRequestsHandlers } from '../../../src/features/end-requests/request-ender.ts'
import type { RequestOwner } from '../../../src/reports/ended-requests.ts'
import type { NodeReply } from '../../../src/reports/node-reports.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

const owner: RequestOwner = { kind: 'route', ids: ['7'] }
const counts = { requests: 1, websockets: 2, connections: 3 }

describe('ending requests on all nodes', () => {
  it('lists the nodes that are unresponsive, too old or not done, and adds up partial counts too', async () => {
    const replies = new Map<string, NodeReply>([
      ['silent', { error: 'it does not answer' }],
      ['done', { value: { ...counts, isComplete: true } }],
      ['old', { error: 'done asked for end-requests, which this version does not know' }],
      ['hanging', { value: { ...counts, isComplete: false } }],
    ])
    const cluster = {
      queryAll: async () => replies,
      head: () => Promise.reject(new Error()),
      headPosition: 9,
    }
    expect(
      await endEverywhere({ cluster, isUnreachable: () => false }, new ManualClock(), owner, 1000),
    ).to.deep.equal({
      ...owner,
      requests: 2,
      websockets: 4,
      connections: 6,
      applied: 1,
      nodes: 4,
      lagging: ['silent', 'old', 'hanging'],
    })
  })

  it('calls the nodes within the time limit although Postgres hangs', async () => {
    const clock = new ManualClock()
    const asked: unknown[] = []
    const cluster = {
      async queryAll(_method: string, params: unknown) {
        asked.push(params)
        return new Map()
      },
      head: () => new Promise<never>(() => {}),
      headPosition: 9,
    }
    const ended = endEverywhere({ cluster, isUnreachable: () => false }, clock, owner, 1000)
    clock.advance(500)
    await ended
    expect(asked).to.deep.equal([{ owner, position: 9, limitMs: 1000 }])
  })

  it('ends the requests of a node that lacks an earlier change, but does not report success', async () => {
    const answers = endRequestsHandlers(
      {
        waitForPosition: (position) =>
          position <= 8 ? Promise.resolve() : Promise.reject(new Error('not reached')),
      },
      { callServing: async () => ({ results: [counts] as never, isComplete: true }) },
    )
    const answerAt = (position: number) => answers['end-requests']?.({ owner, position, limitMs: 1000 })
    expect(await answerAt(8)).to.deep.equal({ ...counts, isComplete: true })
    expect(await answerAt(9)).to.deep.equal({ ...counts, isComplete: false })
  })
})
