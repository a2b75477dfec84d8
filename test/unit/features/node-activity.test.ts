import { expect } from 'chai'
import { activityReplies } from '../../../src/features/activity/node-activity.ts'
import { requestRecord } from '../../../src/reports/request-schemas.ts'

describe('replies of a node of 0.2.0', () => {
  it('are read without the reason of a rejection', () => {
    const request = { at: 1, id: null, method: 'GET', scheme: 'http', host: 'a.test', path: '/' }
    const refusal = requestRecord.parse({ ...request, route: null, status: 502, plugin: null })
    expect(refusal).to.include({ reason: null, address: null, consumer: null })
  })

  it('are read without the statistics of targets', () => {
    const target = { id: 'a', target: 'a.test:80', address: null, weight: 1 }
    const [read] = activityReplies.targets.parse([
      { ...target, open: 0, since: 0, isHealthy: true, outages: [] },
    ])
    expect(read).to.have.deep.property('recent', { counts: [], perSecond: 0 })
    const [upstream] = activityReplies.upstreams.parse([{ id: 'a', name: 'a', targets: 1, unhealthy: [] }])
    expect(upstream?.failing).to.deep.equal([])
  })
})
