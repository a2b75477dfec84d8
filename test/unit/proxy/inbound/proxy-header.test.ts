import { expect } from 'chai'
import { formatProxyHeader, parseProxyHeader } from '../../../../src/proxy/inbound/proxy-header.ts'
import {
  binaryHeader,
  extensions,
  ipv4Block,
  ipv6Block,
  textHeader,
} from '../../../support/proxy/proxy-headers.ts'

describe('a PROXY header', () => {
  const longest = 'ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff'
  const valid: [name: string, header: Buffer, client: string | undefined][] = [
    ['TCP4', textHeader('203.0.113.7'), '203.0.113.7'],
    ['TCP6 in a long spelling', textHeader('2001:0DB8:0:0:0:0:0:7'), '2001:db8::7'],
    ['TCP6 with a mapped address', textHeader('::ffff:cb00:7107'), '203.0.113.7'],
    ['UNKNOWN', Buffer.from('PROXY UNKNOWN\r\n'), undefined],
    ['the longest line', Buffer.from(`PROXY UNKNOWN ${longest} ${longest} 65535 65535\r\n`), undefined],
    ['binary IPv4', binaryHeader('2111', ipv4Block), '203.0.113.7'],
    ['binary IPv6', binaryHeader('2121', ipv6Block), '2001:db8::7'],
    ['extensions', binaryHeader('2111', ipv4Block + extensions), '203.0.113.7'],
    ['LOCAL', binaryHeader('2000'), undefined],
    ['LOCAL and addresses', binaryHeader('2011', ipv4Block), undefined],
    ['no family', binaryHeader('2100'), undefined],
    ['a Unix socket', binaryHeader('2131', '00'.repeat(216)), undefined],
  ]
  for (const [name, header, host] of valid) {
    it(`with ${name} yields ${host ?? 'no client'}, and is incomplete before its last byte`, () => {
      const expected = { bytes: header.length, client: host && { host, port: 4711 } }
      expect(parseProxyHeader(Buffer.concat([header, Buffer.from('GET /\r\n')]))).to.deep.equal(expected)
      for (let length = 0; length < header.length; length++) {
        expect(parseProxyHeader(header.subarray(0, length)), `${length} bytes`).to.equal('incomplete')
      }
    })
  }

  it('is written with addresses of one family, and without zones', () => {
    const lineOf = (source: string, destination: string) =>
      formatProxyHeader({ host: source, port: 1 }, { host: destination, port: 2 })
    expect(lineOf('192.0.2.1', '192.0.2.9')).to.equal('PROXY TCP4 192.0.2.1 192.0.2.9 1 2\r\n')
    expect(lineOf('2001:db8::1', '127.0.0.1')).to.equal('PROXY TCP6 2001:db8::1 ::ffff:7f00:1 1 2\r\n')
    expect(lineOf('192.0.2.1', 'fe80::1%eth0')).to.equal('PROXY TCP6 ::ffff:c000:201 fe80::1 1 2\r\n')
  })

  const invalid: [name: string, bytes: string | Buffer][] = [
    ['a request', 'G'],
    ['a TLS hello', '\x16'],
    ['the preface of HTTP/2', 'PRI'],
    ['a line without a carriage return', 'PROXY UNKNOWN\n'],
    ['a line without an end', 'PROXY UNKNOWN '.padEnd(107, 'x')],
    ['another protocol', 'PROXY UDP4 192.0.2.1 192.0.2.9 1 2\r\n'],
    ['an address of the other family', 'PROXY TCP4 ::1 192.0.2.9 1 2\r\n'],
    ['an address with a leading zero', 'PROXY TCP4 010.0.0.1 192.0.2.9 1 2\r\n'],
    ['a port that is too large', 'PROXY TCP4 192.0.2.1 192.0.2.9 65536 2\r\n'],
    ['a missing port', 'PROXY TCP4 192.0.2.1 192.0.2.9 1\r\n'],
    ['version 3', binaryHeader('3111', ipv4Block)],
    ['an unknown command', binaryHeader('2211', ipv4Block)],
    ['an unknown family', binaryHeader('2141', ipv4Block)],
    ['an unknown transport', binaryHeader('2113', ipv4Block)],
    ['too few bytes for its family', binaryHeader('2121', ipv4Block)],
    ['the announcement of more than 16 KiB', binaryHeader('2111', '00'.repeat(16_369)).subarray(0, 16)],
  ]
  for (const [name, bytes] of invalid) {
    it(`is invalid with ${name}`, () => {
      expect(parseProxyHeader(Buffer.from(bytes))).to.equal('invalid')
    })
  }
})
