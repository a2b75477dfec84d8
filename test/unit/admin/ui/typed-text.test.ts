// Parsing the text that users type into the search field of the Admin UI.
import { expect } from 'chai'
import { parseRequest, shellQuote, withoutSecrets } from '../../../../src/admin/ui/words/curl.ts'
import { filterTerm, parseFilter } from '../../../../src/admin/ui/words/filter.ts'

describe('pasted request', () => {
  for (const [text, method, url, headers = ''] of [
    [' https://a.test/x?y=1 ', 'GET', 'https://a.test/x?y=1'],
    ['post http://a.test/', 'POST', 'http://a.test/'],
    ['curl http://a.test/', 'GET', 'http://a.test/'],
    ['$ curl -si a.test:8000/x', 'GET', 'http://a.test:8000/x'],
    [
      `curl -XPUT 'http://a.test/it'\\''s' -H "A: \\"b\\"" \\   -H'C: d'`,
      'PUT',
      "http://a.test/it's",
      'A: "b"\nC: d',
    ],
    ['curl -sXPUT -x http://proxy.test a.test', 'PUT', 'http://a.test'],
    ['curl -F a=b a.test', 'POST', 'http://a.test'],
    ['curl -d url=http://b.test http://a.test/', 'POST', 'http://a.test/'],
    [
      'curl -u jö:x -I a.test',
      'HEAD',
      'http://a.test',
      `Authorization: Basic ${Buffer.from('jö:x').toString('base64')}`,
    ],
  ] as const) {
    it(`is read from ${text}`, () => expect(parseRequest(text)).to.deep.equal({ method, url, headers }))
  }

  it('appears in links without its credentials and query', () => {
    expect(withoutSecrets('http://mira:p@ss@a.test/x@y?apikey=secret')).to.equal('http://a.test/x@y')
  })

  it('is not recognized in plain names and addresses', () => {
    for (const text of ['', 'orders', 'curl', '192.0.2.1:80', 'http'])
      expect(parseRequest(text), text).to.equal(undefined)
  })

  it('is quoted so that a shell reads it as one word', () => {
    expect(['http://a.test/x', "a b'$(c)"].map(shellQuote)).to.deep.equal([
      'http://a.test/x',
      `'a b'\\''$(c)'`,
    ])
  })
})

describe('filter of a list', () => {
  it('separates terms with a known name, such as tag:shop, from free text', () => {
    const text = `Tag:shop 192.0.2.1:80 ${filterTerm('tag', 'two words')} host:a tag:`
    expect(parseFilter(text, ['tag'])).to.deep.equal({
      words: '192.0.2.1:80  host:a',
      named: { tag: ['shop', 'two words'] },
    })
  })
})
