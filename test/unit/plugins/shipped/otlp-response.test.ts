import { expect } from 'chai'
import { checkResponse } from '../../../../src/plugins/shipped/opentelemetry/otlp-response.ts'
import { encodeResponse } from '../../../support/plugins/otlp-receiver.ts'

describe('a response of OTLP', () => {
  const partial = encodeResponse({ rejectedSpans: 200, errorMessage: 'tür '.repeat(500) })

  it('reports how many spans were rejected, and the beginning of the reason', () => {
    const unknownFields = Buffer.from([0x10, 7, 0x1a, 1, 8, 0x25, 1, 2, 3, 4])
    for (const body of [partial, Buffer.concat([unknownFields, partial]), partial.subarray(0, 1500)])
      expect(() => checkResponse(body))
        .throw(/^the receiver rejected 200 of the spans: (tür ){256}$/)
        .with.property('count', 200)
  })

  it('is a success if it is empty, has only a warning, or is not protobuf', () => {
    const warning = encodeResponse({ rejectedSpans: 0, errorMessage: 'use gzip' })
    const others = ['', 'OK', '{"partialSuccess":{}}', '\n<html>', '\n\x02\x08\xff', '\xff'.repeat(99)]
    for (const body of [warning, ...others.map((text) => Buffer.from(text, 'latin1'))])
      expect(() => checkResponse(body)).not.throw()
  })
})
