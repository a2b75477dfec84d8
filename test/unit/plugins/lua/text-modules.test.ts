import { expect } from 'chai'
import { LuaBench } from '../../../support/plugins/lua-bench.ts'

describe('resty.template', () => {
  const bench = new LuaBench()
  const rendering = `return require("resty.template").compile(...) {
    html = [[<a href="/">&']], list = { 1, 2 }, no = false, body = { no = false, none = require("cjson").null },
    later = function() return "<" end,
  }`

  const outputs: [view: string, output: string][] = [
    ['{{html}}', '&lt;a href=&quot;&#47;&quot;&gt;&amp;&#39;'],
    ['{* template.escape("{{<}}", true) *}', '&#123;&#123;&lt;&#125;&#125;'],
    ['{* html *}', '<a href="/">&\''],
    ['{{missing}}|{{no}}|{{body.no}}|{{body.none}}|{{later}}|{{6 / 2}}', '||false||<|3'],
    ['{"a":{"b":{{#list}}}}', '{"a":{"b":2}}'],
    ['a\n  {% for _, n in ipairs(list) do %}\n {{n}},\n  {% end %}\nb {# note #}\nc', 'a\n 1,\n 2,\nb c'],
    ['{% echo(string.upper("a"), #context.list) %}', 'A2'],
    ['\\{{no}} \\\\{{#list}} {{ open', '{{no}} \\2 {{ open'],
    ['{-raw-}\n{{html}}{-raw-}\n"\\n]]', '{{html}}"\\n]]'],
    ['{\r\n}', '{\n}'],
    ['{{os.getenv}}{{_G}}{{getmetatable}}', ''],
  ]
  for (const [view, output] of outputs)
    it(`renders ${JSON.stringify(view)}`, async () => {
      expect(await bench.run(rendering, view)).to.deep.equal([output])
    })

  const failures: [view: string, message: string][] = [
    ['{(head.html)}', 'cannot include head.html'],
    ['{-aside-}a{-aside-}', 'no block {-aside-}'],
    ['{% layout = "page.html" %}', 'no layouts'],
    ['{% require "resty.http" %}', 'cannot call require'],
    ['{% if %}', 'template:'],
  ]
  for (const [view, message] of failures)
    it(`rejects ${view}`, async () => {
      expect((await bench.failureOf(rendering, view)).message).to.contain(message)
    })

  it('keeps no variable from one rendering to the next', async () => {
    const source = `local view = require("resty.template").compile("{{user}}{% user = 'ann' %}")
      return view({}), view({})`
    expect(await bench.run(source)).to.deep.equal(['', ''])
  })
})

describe('kong.tools.mime_type', () => {
  const bench = new LuaBench()
  const including = `local types, range, other = require "kong.tools.mime_type", ...
    local function parse(text)
      local type, subtype = types.parse_mime_type(text)
      return { type = type, subtype = subtype }
    end
    return types.includes(parse(range), parse(other))`

  for (const [range, other, includes] of [
    ['*/*', 'text/html', true],
    ['text/*', 'text/html; charset=utf-8', true],
    ['application/json', 'Application/Problem+JSON', true],
    ['application/problem+json', 'application/json', false],
    ['text/*', 'image/png', false],
    ['text/html', 'text/*', false],
  ] as const)
    it(`reports that ${range} ${includes ? 'includes' : 'excludes'} ${other}`, async () => {
      expect(await bench.run(including, range, other)).to.deep.equal([includes])
    })
})
