import { expect } from 'chai'
import { isPort, parseHost } from '../../../../src/base/net/address.ts'

describe('a host that a user has entered', () => {
  it('is a name or an address', () => {
    for (const host of [
      'localhost',
      'a.example.com.',
      'my_statsd',
      'büro.example',
      '10.0.0.1',
      '::1',
      'fe80::1%eth0',
    ]) {
      expect(parseHost(host), host).equal(host)
    }
    expect([parseHost(' a.com\n'), parseHost('[::1]')]).deep.equal(['a.com', '::1'])
  })

  it('has no scheme, port or path, and only valid numbers in an address', () => {
    const wrong = [
      '127.0.0.1:8125',
      'a:80',
      '[::1]:80',
      'udp://a',
      'a/b',
      'a b',
      'a..b',
      '.a',
      '',
      '10.0.0.256',
      '[a]',
    ]
    for (const text of [...wrong, 'a'.repeat(256)]) expect(parseHost(text), text).equal(undefined)
  })

  it('accepts ports from 1 to 65535', () => {
    expect([0, 1, 65_535, 65_536, 1.5, Number.NaN].map(isPort)).deep.equal([
      false,
      true,
      true,
      false,
      false,
      false,
    ])
  })
})
