import { expect } from 'chai'
import { defaultWorkers } from '../../../src/settings/worker-count.ts'

describe('the default number of workers', () => {
  it('is one per core without a CPU limit', () => {
    expect(defaultWorkers(undefined, { cores: 64, limit: undefined })).to.equal(64)
  })

  it('keeps to workers_without_cpu_limit and to the cores without a CPU limit', () => {
    expect(defaultWorkers(4, { cores: 64, limit: undefined })).to.equal(4)
    expect(defaultWorkers(4, { cores: 2, limit: undefined })).to.equal(2)
  })

  it('is one per whole core of a CPU limit, at least one, and at most one per core', () => {
    const workers = [0.25, 1.5, 8, 100].map((limit) => defaultWorkers(4, { cores: 64, limit }))
    expect(workers).to.deep.equal([1, 1, 8, 64])
  })
})
