import { join } from 'node:path'
import { expect } from 'chai'
import fc from 'fast-check'
import { type JsonMethod, readMethods } from '../../../../src/plugins/kit/grpc/json-methods.ts'
import { decodingCost } from '../../../../src/plugins/kit/grpc/message-costs.ts'
import { protobufMessages, recordOf } from '../../../support/base/large-bodies.ts'
import { itHolds } from '../../../support/property.ts'
import { root } from '../../../support/sources.ts'

describe('the estimated memory cost of decoding a message', () => {
  let method: JsonMethod
  before(async () => {
    const methods = await readMethods(join(root, 'test/support/plugins/records.proto'))
    method = methods.get('/records.Records/call') as JsonMethod
  })

  const { list } = fc.letrec<{ list: object }>((tie) => ({
    list: fc.record(
      {
        items: fc.array(fc.oneof(fc.constant({}), fc.nat().map(recordOf))),
        numbers: fc.array(fc.integer()),
        texts: fc.array(fc.string({ unit: 'binary-ascii', size: 'medium' })),
        by_name: fc.dictionary(fc.stringMatching(/^[a-z]+$/), fc.constant({})),
        packed: fc
          .array(fc.constant({}), { size: 'medium' })
          .map((items) => ({ '@type': 'types/records.List', items })),
        inner: fc.oneof({ maxDepth: 2 }, fc.constant({}), tie('list')),
      },
      { requiredKeys: [] },
    ),
  }))

  itHolds('covers four copies of the JSON that the decoder returns', 2000, (numRuns) =>
    fc.assert(
      fc.property(list, (value) => {
        const message = Buffer.from(method.encodeRequest(JSON.stringify(value), undefined))
        expect(decodingCost(method.input, message)).to.be.at.least(
          4 * method.decodeResponse(message, undefined).length,
        )
      }),
      { numRuns },
    ),
  )

  itHolds('is a finite number for any bytes', 20_000, (numRuns) =>
    fc.assert(
      fc.property(fc.uint8Array({ max: 80, size: 'medium' }), (bytes) =>
        Number.isFinite(decodingCost(method.input, Buffer.from(bytes))),
      ),
      { numRuns },
    ),
  )

  it('follows the type in an Any', () => {
    const { emptyRecords, recordsInAny } = protobufMessages
    expect(decodingCost(method.input, recordsInAny(1000))).to.be.above(
      decodingCost(method.input, emptyRecords(1000)),
    )
  })

  it('handles a million nested groups @slow', () => {
    expect(decodingCost(method.input, Buffer.alloc(1_000_000, 0x43))).to.be.above(1_000_000)
  })

  it('keeps long integers and the sign of zero in a request', () => {
    const sent = (json: string) => Buffer.from(method.encodeRequest(json, undefined)).toString('hex')
    expect(sent('{"numbers":[9007199254740993],"items":{}}')).to.equal('12088180808080808010')
    expect(sent('{"ratios":[-0],"items":{}}')).to.equal('4a0400000080')
  })
})
