import { expect } from 'chai'
import { bodyReader } from '../../../../src/plugins/kit/editing/named-values.ts'
import { Headers } from '../../../../src/proxy/http/headers.ts'

describe('bodyReader', () => {
  const valuesIn = (type: string, body: string) =>
    bodyReader({ headers: Headers.from(['Content-Type', type]) })?.(Buffer.from(body), (values) =>
      values?.values('a'),
    )

  it('reads types that end in +json, but no sequence of JSON texts', () => {
    expect(valuesIn('application/merge-patch+json', '{"a":"1"}')).deep.equal(['1'])
    expect(valuesIn('application/jsonl', '{"a":"1"}')).equal(undefined)
  })

  it('reads a form whose content type parameters mention another type', () => {
    expect(valuesIn('application/x-www-form-urlencoded; application/json', 'a=1')).deep.equal(['1'])
  })
})
