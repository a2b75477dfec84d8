import { expect } from 'chai'
import type { Tables } from '../../../src/plugins/request-transformer/lua-expression.ts'
import type { Value } from '../../../src/plugins/request-transformer/lua-functions.ts'
import { encodeForUri, parseTemplate } from '../../../src/plugins/request-transformer/template.ts'

const values: Readonly<Record<string, Value>> = {
  'x-user': 'joe',
  authorization: 'Bearer abc.def',
  id: '12',
  code: 'ab-cd-ef',
  dash: '-',
  flag: true,
  none: undefined,
}
const read = (name: string) => values[name]
const tables: Tables = { headers: read, query_params: read, uri_captures: (name) => `<${name}>` }
const render = (text: string) => parseTemplate(text)(tables)

describe('templates', () => {
  const cases: readonly (readonly [template: string, text: string])[] = [
    ['plain (text)', 'plain (text)'],
    ['/api/$(uri_captures.id)/$(uri_captures[2])', '/api/<id>/<2>'],
    ['a-$(headers["x-user"])-$(headers[\'none\'])-b', 'a-joe--b'],
    ['$( headers.x-user )', 'joe'],
    ['$(query_params.flag)', 'true'],
    ['$(headers.id.more or "b")', 'b'],
    ['$(headers.none or "b")', 'b'],
    ['$(headers.none or $(headers.id) or "b")', '12'],
    ["$('$(x)')", '$(x)'],
    ['$(\'a)b\' .. 1 .. "\\n")', 'a)b1\n'],
    ["$(headers.authorization:sub(1, 6) == 'Bearer' and headers.authorization:sub(8))", 'abc.def'],
    ["$(headers.none ~= nil and headers.none:sub(1, 4) ~= 'x' or query_params.id)", '12'],
    ['$(not headers.none and #headers.id)', '2'],
    ['$(headers.none and "never")', ''],
    ["$(headers.authorization:gsub('^Bearer%s+', ''))", 'abc.def'],
    ["$(headers.authorization:gsub('(%w+)%.(%w+)', '%2.%1'))", 'Bearer def.abc'],
    ["$(headers.authorization:match('%.(%a+)$'):upper())", 'DEF'],
    ["$(string.match(headers.id, '^%d+$') and 'number' or 'text')", 'number'],
    ["$(headers.authorization:find('.d', 1, true))", '11'],
    ["$(headers.id:sub(-1) .. ('ab'):sub(5) .. ('AB'):lower())", '2ab'],
    ['$(1 < 2 and "a" <= "b" and "ordered")', 'ordered'],
    ['$(headers.code:gsub("-", "_", 1))', 'ab_cd-ef'],
    ['$(headers.code:match("%a+", 3))', 'cd'],
    ['$(headers.code:match("^%a+", -2))', 'ef'],
    ['$(headers.code:find("-", 4, true))', '6'],
    ['$(headers.code:find("%-", 4))', '6'],
    ['$(headers.code:find(headers.dash, 1, true))', '3'],
    ['$("\\65\\x42\\195\\164ö\\\\65")', 'ABäö\\65'],
    ['$(tostring(headers.none) .. tostring(headers.flag))', 'niltrue'],
  ]
  for (const [template, text] of cases)
    it(`make ${JSON.stringify(text)} of ${template}`, () => expect(render(template)).equal(text))

  const faults: readonly (readonly [template: string, fault: string])[] = [
    ['$(1 +)', "'+' is not expected; supported are headers"],
    ['$(headers.x', 'a closing bracket is missing'],
    ['$(ngx.var.host)', "'ngx' is not expected"],
    ['$(os.time())', "'os' is not expected"],
    ['$(headers.x:reverse())', 'reverse is not supported'],
    ['$(headers.x:constructor())', 'constructor is not supported'],
    ['$(headers.x:match(headers.y))', 'a pattern has to be a text in quotes'],
    ["$(headers.x:match('%b()'))", '%b is not supported'],
    [`$(${'('.repeat(10_000)}1`, 'more than 50 levels'],
  ]
  for (const [template, fault] of faults)
    it(`refuse ${template.slice(0, 40)}`, () => expect(() => parseTemplate(template)).throw(fault))

  it('fail where Lua does: a missing value has no methods', () => {
    expect(() => render('$(headers.none:sub(1, 2))')).throw('a template needs a text, got nil')
    expect(() => render('$(headers.none .. "a")')).throw(TypeError)
    expect(() => render('$(headers.none.more)')).throw('reads the member more of nil')
    expect(() => render('$(headers.id < 5)')).throw(TypeError)
  })

  it('take time in proportion to the text, whatever the pattern', () => {
    const match = parseTemplate("$(headers.a:match('.-a.-a.-a.-a.-b$'))")
    expect(match({ ...tables, headers: () => 'a'.repeat(30_000) })).equal('')
  })

  it('encode what would leave a path, and refuse dot segments', () => {
    const encodeForPath = (value: string) => encodeForUri(value, '/v2/')
    expect(encodeForPath('a/b%20c?d#e%')).equal('a/b%20c%3Fd%23e%25')
    for (const value of [
      '..',
      'a/../b',
      '%2e%2E/b',
      'a%2f..',
      'a\\..\\b',
      './b',
      '..;',
      'a/..;b/c',
      '..%3Bb',
    ])
      expect(() => encodeForPath(value), value).throw('Bad request')
    for (const value of ['...', 'a..b', '.well-known/x', 'a.b']) expect(encodeForPath(value)).equal(value)
  })

  it('keep the value of a parameter in a URI from adding others', () => {
    const fill = (uri: string, value: string) =>
      parseTemplate(uri, encodeForUri)({ ...tables, headers: () => value })
    expect(fill('/$(headers.a)?id=$(headers.a)&b=1', 'a+b&admin=1')).equal(
      '/a+b&admin=1?id=a%2Bb%26admin=1&b=1',
    )
    expect(fill('/find?in=$(headers.a)', '../b')).equal('/find?in=../b')
    expect(fill('/find?$(headers.a)', 'a=1&b=2')).equal('/find?a=1&b=2')
  })
})
