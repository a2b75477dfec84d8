import { expect } from 'chai'
import { compareCaches } from '../../../../src/cli/cluster/cache-reports.ts'
import type { VerifyReport } from '../../../../src/node/control/control.ts'
import type { VerifyRequest } from '../../../../src/reports/node-reports.ts'

describe('the reports about caches', () => {
  async function run(...steps: Record<string, VerifyReport | null>[]) {
    const requests: VerifyRequest[] = []
    const reports = await compareCaches(async (request) => steps[requests.push(request) - 1] ?? {}, 1000)
    return { requests, reports: Object.fromEntries(reports) }
  }

  it('are requested again only from the nodes that have not finished', async () => {
    const [a, b] = [{ error: 'of a' }, { error: 'of b' }]
    const { requests, reports } = await run({ a: null, b }, { a: null }, { a })
    const caller = requests[0]?.step?.caller
    const first = { limitMs: 1000, step: { caller, isFirst: true }, only: undefined }
    const next = { limitMs: 1000, step: { caller, isFirst: false }, only: ['a'] }
    expect(requests).to.deep.equal([first, next, next])
    expect(reports).to.deep.equal({ a, b })
  })

  it('have an error for a node that leaves between two steps', async () => {
    const { reports } = await run({ a: null }, {})
    expect(reports).to.deep.equal({ a: { error: 'the node left during the comparison' } })
  })
})
