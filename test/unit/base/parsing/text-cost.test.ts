import { expect } from 'chai'
import fc from 'fast-check'
import { multipartCost } from '../../../../src/base/parsing/multipart-cost.ts'
import { quotingCost } from '../../../../src/base/parsing/text-cost.ts'
import { readParts } from '../../../../src/plugins/kit/editing/multipart.ts'
import { itHolds } from '../../../support/property.ts'

describe('the estimated memory cost of a text body', () => {
  itHolds('covers four copies of it as a JSON string', 10_000, (numRuns) =>
    fc.assert(
      fc.property(
        fc.string({ unit: 'binary-ascii' }),
        (text) => quotingCost(text) >= 4 * (JSON.stringify(text).length - 2),
      ),
      { numRuns },
    ),
  )

  itHolds('covers each part that a multipart body has, whatever its boundary', 10_000, (numRuns) => {
    const boundary = fc.string({ unit: fc.constantFrom(...'-b.=_ '), minLength: 1, maxLength: 4 })
    const decoy = fc.constantFrom('', '; xboundary=other', '; note="boundary=other"')
    const lineEnds = fc.array(fc.constantFrom('\r\n', '\n'), { minLength: 1 })
    const bytesPerPart = 1e9
    fc.assert(
      fc.property(boundary, decoy, lineEnds, (text, before, ends) => {
        const type = `multipart/form-data${before}; boundary="${text}"`
        const parts = ends.map(
          (end) => `--${text}${end}content-disposition: form-data; name=a${end}${end}1${end}`,
        )
        const body = Buffer.from(parts.join(''))
        expect(multipartCost(body, type, bytesPerPart) / bytesPerPart).to.be.at.least(
          readParts(body, type)?.length ?? 1,
        )
      }),
      { numRuns },
    )
  })
})
