import { expect } from 'chai'
import { parseHosts, parseSearch, searchCandidates } from '../../../src/proxy/outbound/resolver-files.ts'

describe('system files of the resolver', () => {
  it('provide all names of the hosts file in any case, IPv4 first, without comments and invalid lines', () => {
    const hosts = parseHosts(
      '# a comment\n::1 both.test\n127.0.0.1\tlocalhost Both.Test # and more\n\nnothing here\n10.0.0.1 both.test\n',
    )
    expect([...hosts.keys()]).deep.equal(['both.test', 'localhost'])
    const both = hosts.get('both.test')?.map(({ address, family }) => [address, family])
    expect(both).deep.equal([
      ['127.0.0.1', 4],
      ['10.0.0.1', 4],
      ['::1', 6],
    ])
  })

  it('provide the last search or domain line of resolv.conf, and ndots', () => {
    expect(parseSearch('nameserver 10.0.0.1\n')).deep.equal({ domains: [], ndots: 1 })
    const text = 'domain old.test\nsearch A.test b.test.\n; comment\noptions timeout:1 ndots:5\n'
    expect(parseSearch(text)).deep.equal({ domains: ['a.test', 'b.test'], ndots: 5 })
    expect(parseSearch('options ndots:99\nsearch .')).deep.equal({ domains: [], ndots: 15 })
  })

  it('apply search domains first for names with few dots, last for names with many dots, and never after a final dot', () => {
    const search = { domains: ['a.test', 'b.test'], ndots: 2 }
    expect(searchCandidates('x.y', search)).deep.equal(['x.y.a.test', 'x.y.b.test', 'x.y'])
    expect(searchCandidates('x.y.z', search)).deep.equal(['x.y.z', 'x.y.z.a.test', 'x.y.z.b.test'])
    expect(searchCandidates('x.y.', search)).deep.equal(['x.y'])
    expect(searchCandidates('x', { domains: [], ndots: 1 })).deep.equal(['x'])
  })
})
