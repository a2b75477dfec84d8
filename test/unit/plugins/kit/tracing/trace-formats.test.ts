import { expect } from 'chai'
import {
  formatNames,
  type ReaderName,
  readers,
  writers,
} from '../../../../../src/plugins/kit/tracing/trace-formats.ts'
import { Headers } from '../../../../../src/proxy/http/headers.ts'

const id = '0af7651916cd43dd8448eb211c80319c'
const span = 'b7ad6b7169203331'

function read(format: ReaderName, headers: Readonly<Record<string, string>>) {
  return readers[format]({ get: (name) => headers[name] })
}

describe('trace headers', () => {
  for (const format of formatNames)
    it(`in the format ${format} are read as they were written`, () => {
      for (const isSampled of [true, false]) {
        const headers = new Headers()
        writers[format](headers, { id, requestSpanId: '1'.repeat(16), upstreamSpanId: span, isSampled })
        const traceId = format === 'datadog' ? id.slice(16) : id
        const caller = readers[format === 'b3-single' ? 'b3' : format](headers)
        expect(caller).include({ format, traceId, spanId: span, isSampled })
      }
    })

  it('are read in the other forms that clients send', () => {
    expect(read('w3c', { traceparent: `01-${id}-${span}-03-more` })).include({ traceId: id, isSampled: true })
    expect(read('b3', { b3: '0' })).include({ traceId: undefined, isSampled: false })
    expect(read('jaeger', { 'uber-trace-id': 'A%3Ab%3A0%3A3' })).include({ traceId: '000000000000000a' })
    const root = `Self=1-1-1;Root=1-${id.slice(0, 8)}-${id.slice(8)}`
    expect(read('aws', { 'x-amzn-trace-id': root })).include({
      traceId: id,
      spanId: undefined,
      isSampled: undefined,
    })
    const datadog = { 'x-datadog-trace-id': '255', 'x-datadog-tags': `a=b,_dd.p.tid=${span}` }
    expect(read('datadog', datadog)).include({ traceId: `${span}00000000000000ff` })
  })

  it('are ignored if they are malformed', () => {
    const malformed: readonly (readonly [ReaderName, string, string])[] = [
      ['w3c', 'traceparent', `00-${'0'.repeat(32)}-${span}-01`],
      ['w3c', 'traceparent', `00-${id}-${'0'.repeat(16)}-01`],
      ['w3c', 'traceparent', `00-${id}-${span}-01-more`],
      ['w3c', 'traceparent', `ff-${id}-${span}-01`],
      ['b3', 'b3', `${id}0-${span}`],
      ['b3', 'x-b3-traceid', 'xyz'],
      ['jaeger', 'uber-trace-id', ':::'],
      ['ot', 'ot-tracer-traceid', id],
      ['datadog', 'x-datadog-trace-id', String(2n ** 64n)],
      ['datadog', 'x-datadog-trace-id', '-1'],
      ['aws', 'x-amzn-trace-id', 'Root=1'],
      ['gcp', 'x-cloud-trace-context', '/1;o=1'],
    ]
    for (const [format, name, value] of malformed)
      expect(read(format, { [name]: value }), value).equal(undefined)
  })
})
