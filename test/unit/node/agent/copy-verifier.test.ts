import { expect } from 'chai'
import type { KeyPage } from '../../../../src/datastore/rows/store.ts'
import { CopyVerifier, type CopyVerifierDeps } from '../../../../src/node/agent/copy-verifier.ts'
import type { CopyCursor } from '../../../../src/reports/copy-comparison.ts'
import { consumer } from '../../../support/model/tables.ts'

describe('the steps that compare local copies', () => {
  it('make Postgres measure each large row only a few times', async () => {
    const rows = Array.from({ length: 2000 }, (_, i) => ({
      id: `00000000-0000-4000-8000-${String(i).padStart(12, '0')}`,
    }))
    const rowsPerPage = 10
    let measured = 0
    async function read(_: unknown, { after, size }: KeyPage) {
      const selected = rows.filter(({ id }) => id > (after ?? '')).slice(0, size)
      measured += selected.length
      const isCut = selected.length > rowsPerPage
      return { value: selected.slice(0, rowsPerPage), isCut, stamp: { position: 1, digest: '' } }
    }
    const verifier = new CopyVerifier({
      source: { entities: () => [consumer], read },
      cluster: { queryAll: async () => new Map() },
    } as unknown as CopyVerifierDeps)

    let from: CopyCursor | undefined
    let compared = 0
    do {
      const step = await verifier.step({ from, skipped: [], limitMs: 1000 })
      compared += step.rows
      from = step.next
    } while (from)
    expect(compared).to.equal(rows.length)
    expect(measured).to.be.below(3 * rows.length)
  })
})
