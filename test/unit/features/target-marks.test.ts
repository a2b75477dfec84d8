import { expect } from 'chai'
import { TargetMarks } from '../../../src/features/target-health/target-marks.ts'

describe('the marks of targets', () => {
  it('are collected for a data plane although one node answers with an invalid list', async () => {
    const mark = { upstream: 'shop', target: 'shop.test:80', isHealthy: false }
    const replies = new Map([
      ['hub', { value: [mark] }],
      ['edge_data-plane_1', { value: [7] }],
    ])
    const cluster = { members: () => [], ask: async () => replies }
    expect(await new TargetMarks({} as never).collect(cluster)).to.deep.equal([mark])
  })
})
