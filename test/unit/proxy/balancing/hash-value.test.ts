import { expect } from 'chai'
import { type HashedRequest, hashValue } from '../../../../src/proxy/balancing/hash-value.ts'
import { upstreamSettings } from '../../../../src/proxy/balancing/upstream-settings.ts'
import { Headers } from '../../../../src/proxy/http/headers.ts'
import { upstreamRow } from '../../../support/proxy/balanced.ts'

describe('the hashed value of a request', () => {
  const headers = Headers.from(['X-Session', 'a', 'x-session', 'b', 'Cookie', 'other=1; sid=abc'])
  const request: HashedRequest = {
    consumer: null,
    credential: null,
    clientAddress: '10.1.1.1',
    incoming: { headers, target: '/a%2Fb/c?x=2&flag&x=%31&empty=' },
    headers: Headers.from([
      'X-Session',
      'a',
      'x-session',
      'b',
      'X-Team',
      'set',
      'x_team',
      'sent',
      'X-Consumer-Username',
      'kim',
      'Cookie',
      'sid=abc; added=4',
    ]),
    query: 'x=2&flag&x=%31&empty=&added=3',
    captures: { 0: '/a', user: 'kim' },
  }
  const hashedBy = (row: Record<string, string>, changes: Partial<HashedRequest> = {}) =>
    hashValue({ ...request, ...changes }, upstreamSettings(upstreamRow('u', row), null).balancer)

  it('has the bytes of a header or cookie in UTF-8, which Kong hashes', () => {
    const headers = Headers.from(['User', 'Zo\xc3\xab', 'Cookie', 'user=Zo\xc3\xab'])
    expect(hashedBy({ hash_on: 'header', hash_on_header: 'user' }, { headers })).to.equal('Zoë')
    expect(hashedBy({ hash_on: 'cookie', hash_on_cookie: 'user' }, { headers })).to.equal('Zoë')
  })

  const cases: readonly (readonly [string, string | undefined, Record<string, string>])[] = [
    ['client address', '10.1.1.1', { hash_on: 'ip' }],
    ['header with a hyphen and several lines', 'a, b', { hash_on: 'header', hash_on_header: 'X-Session' }],
    ['header whose hyphen is written as `_`', 'a, b', { hash_on: 'header', hash_on_header: 'x_session' }],
    ['header that a plugin has added', 'kim', { hash_on: 'header', hash_on_header: 'X-Consumer-Username' }],
    ['argument that a plugin has added', '3', { hash_on: 'query_arg', hash_on_query_arg: 'added' }],
    ['cookie that a plugin has added', '4', { hash_on: 'cookie', hash_on_cookie: 'added' }],
    ['cookie', 'abc', { hash_on: 'cookie', hash_on_cookie: 'sid' }],
    ['decoded path', '/a/b/c', { hash_on: 'path' }],
    ['argument with several values', '1,2', { hash_on: 'query_arg', hash_on_query_arg: 'x' }],
    ['argument without a value', 'true', { hash_on: 'query_arg', hash_on_query_arg: 'flag' }],
    ['empty argument', undefined, { hash_on: 'query_arg', hash_on_query_arg: 'empty' }],
    ['named group', 'kim', { hash_on: 'uri_capture', hash_on_uri_capture: 'user' }],
    ['consumer', undefined, { hash_on: 'consumer' }],
  ]
  for (const [name, expected, row] of cases) {
    it(`is the ${name}`, () => expect(hashedBy(row)).to.equal(expected))
  }

  it("is the value that plugins have put in place of the client's value", () => {
    const sent = Headers.from(['X-Team', 'sent', 'x_team', 'sent', 'Cookie', 'added=sent'])
    const changes = { incoming: { headers: sent, target: '/?added=sent' } }
    expect(hashedBy({ hash_on: 'header', hash_on_header: 'x_team' }, changes)).to.equal('set')
    expect(hashedBy({ hash_on: 'query_arg', hash_on_query_arg: 'added' }, changes)).to.equal('3')
    expect(hashedBy({ hash_on: 'cookie', hash_on_cookie: 'added' }, changes)).to.equal('4')
  })

  it('is a value that a plugin hides from the service, but no identity that the client has claimed', () => {
    const changes = {
      incoming: { headers: Headers.from(['apikey', 'k', 'X-Consumer-Custom-ID', '7']), target: '/' },
    }
    expect(hashedBy({ hash_on: 'header', hash_on_header: 'apikey' }, changes)).to.equal('k')
    expect(hashedBy({ hash_on: 'header', hash_on_header: 'X-Consumer-Custom-ID' }, changes)).to.equal(
      undefined,
    )
  })

  it('is the id of the consumer, else of the credential', () => {
    const consumer = { id: 'c' }
    const credential = { id: 'k' }
    expect(hashedBy({ hash_on: 'consumer' }, { consumer, credential })).to.equal('c')
    expect(hashedBy({ hash_on: 'consumer' }, { credential })).to.equal('k')
  })

  it('comes from hash_fallback if the first source has no value', () => {
    const fallback = { hash_fallback: 'header', hash_fallback_header: 'x-session' }
    expect(hashedBy({ hash_on: 'consumer', ...fallback })).to.equal('a, b')
    expect(hashedBy({ hash_on: 'ip', ...fallback })).to.equal('10.1.1.1')
  })
})
