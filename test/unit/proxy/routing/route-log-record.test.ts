import { expect } from 'chai'
import fc from 'fast-check'
import { JsonWriter, RecordDraft } from '../../../../src/base/logs/record-draft.ts'
import { SecretNames } from '../../../../src/proxy/access-log/secret-names.ts'
import { UpstreamFailed } from '../../../../src/proxy/http/errors.ts'
import { Headers } from '../../../../src/proxy/http/headers.ts'
import type { CompletedRequest } from '../../../../src/proxy/pipeline/log-record.ts'
import { routeLogRecord } from '../../../../src/proxy/routing/dialect/route-log-record.ts'
import { itHolds } from '../../../support/property.ts'

// With so few values, a record often has a value of the last one, in the same field or under another name.
const text = fc.constantFrom('', 'a', '"\\', '\n\x7f', 'é€😀', '\ud800', 'a=1&a&__proto__=%00&constructor&2')
const query = fc
  .array(fc.constantFrom('a=1', 'a=', 'ab=1,2', 'A=2', 'b', '', '1=a', 'c=%41', 'd=e=f', 'key=k'), {
    maxLength: 3,
  })
  .map((pairs) => pairs.join('&'))
const bytes = fc.constantFrom('', 'a', '"', '\\', 'a\tb', '\xc3\xa9', '\xff')
const name = fc.constantFrom(
  'a',
  'A',
  'b',
  '7',
  '!',
  '__proto__',
  'constructor',
  'Host',
  'Authorization',
  'Cookie',
)
const headers = fc.array(fc.tuple(name, bytes), { maxLength: 3 }).map((pairs) => Headers.from(pairs.flat()))
const optional = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined, freq: 3 })
// A custom plugin can make up a consumer and a credential.
const id = fc.oneof(text, fc.constantFrom(undefined, 1, Number.NaN, new Date(0), { a: undefined, b: [1] }))
const row = optional(fc.record({ id, name: fc.option(text), paths: fc.array(text, { maxLength: 2 }) }))
const time = fc.constantFrom(0, 1.5, 1e12)
const failure = optional(fc.record({ at: time, error: fc.constant(new UpstreamFailed('protocol', '')) }))
const attempts = fc.array(fc.record({ address: text, port: fc.nat(1), failure }), { maxLength: 2 })

const completedRequest = fc.record({
  request: fc.record({
    id: optional(text),
    route: row,
    service: row,
    consumer: row,
    credential: row,
    trace: optional(fc.constant({ idsByFormat: () => ({ w3c: '0af7' }) })),
    clientAddress: text,
    path: text,
    query: optional(fc.oneof(text, query)),
    scheme: fc.constant('http'),
    headers,
    incoming: fc.record({ method: text, target: text, headers, localPort: fc.nat(1), receivedAt: time }),
  }),
  exchange: optional(fc.record({ attempts })),
  secretNames: fc.constant(new SecretNames()),
  responseHeaders: headers,
  status: fc.nat(1),
  upstreamStatus: optional(fc.nat(1)),
  bodyBytes: fc.nat(1),
  bytesSent: fc.nat(1),
  startedAt: time,
  sentAt: optional(time),
  headAt: optional(time),
  endedAt: time,
}) as fc.Arbitrary<unknown> as fc.Arbitrary<CompletedRequest>

describe('routeLogRecord', () => {
  itHolds(
    'serializes to the same JSON from a RecordDraft as from an object, whatever records came before',
    200,
    (numRuns) => {
      const agrees = (requests: CompletedRequest[]) => {
        const writer = new JsonWriter()
        for (const completed of [...requests, ...requests]) {
          const draft = routeLogRecord(completed, true)
          expect(draft).to.be.instanceOf(RecordDraft)
          expect(writer.write(draft)).to.equal(JSON.stringify(routeLogRecord(completed, false)))
        }
      }
      fc.assert(fc.property(fc.array(completedRequest, { minLength: 1, maxLength: 4 }), agrees), { numRuns })
    },
  )

  it('keeps the changes of a plugin out of later records', () => {
    const [completed] = fc.sample(
      completedRequest.filter(({ request }) => Boolean(request.route)),
      1,
    ) as [CompletedRequest]
    const record = routeLogRecord(completed, false)
    const before = JSON.stringify(record)
    Object.assign(record.route as object, { name: 'changed' })
    expect(new JsonWriter().write(record)).to.include('"changed"')
    expect(new JsonWriter().write(routeLogRecord(completed, true))).to.equal(before)
  })
})
