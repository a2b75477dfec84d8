import { expect } from 'chai'
import fc from 'fast-check'
import { AdminError } from '../../../../src/admin/server/errors.ts'
import { parseForm } from '../../../../src/admin/server/form.ts'
import { nest } from '../../../../src/admin/server/parameters.ts'
import type { Json, JsonObject } from '../../../../src/base/json.ts'
import { ValidationError } from '../../../../src/model/tables/errors.ts'

const form = (text: string) => nest(parseForm(text))
const json = (body: JsonObject) => nest([], body)

describe('form parameters', () => {
  it('decodes form parameters, including plus signs', () => {
    expect(form('a=x%20y+z&b=%C3%A4&c=a=b&d=')).to.deep.equal({ a: 'x y z', b: 'ä', c: 'a=b', d: '' })
  })

  it('keeps a percent sign that encodes nothing', () => {
    expect(form('a=100%&b=%zz%4')).to.deep.equal({ a: '100%', b: '%zz%4' })
  })

  it('rejects percent-encoding that is not UTF-8', () => {
    for (const text of ['a=%ff', '%c3=1', 'a=%ed%a0%80'])
      expect(() => form(text)).to.throw(AdminError, 'not UTF-8')
  })

  it('reads a form parameter without an equals sign as true', () => {
    expect(form('username&custom_id=')).to.deep.equal({ username: true, custom_id: '' })
  })

  it('uses the last value of a repeated form parameter', () => {
    expect(form('a=1&a=2')).to.deep.equal({ a: '2' })
  })

  it('nests form parameters at dots', () => {
    expect(form('config.add.headers=x&config.second=5&name=n')).to.deep.equal({
      config: { add: { headers: 'x' }, second: '5' },
      name: 'n',
    })
  })

  it('builds lists by indexes in brackets, in the order of the indexes', () => {
    expect(form('config.names[2]=b&config.names[1]=a&config.names[10]=c')).to.deep.equal({
      config: { names: ['a', 'b', 'c'] },
    })
  })

  it('nests form parameters by names in brackets', () => {
    expect(form('config[limits][video][minute]=5')).to.deep.equal({
      config: { limits: { video: { minute: '5' } } },
    })
    expect(form('a[1].b=x')).to.deep.equal({ a: [{ b: 'x' }] })
    expect(form('a[]=1&b[=2')).to.deep.equal({ 'a[]': '1', 'b[': '2' })
  })

  it('rejects more than a hundred form parameters', () => {
    const fields = (count: number) => Array.from({ length: count }, (_, i) => `a.${i}=x`).join('&')
    expect(Object.keys(form(fields(100)).a as object)).to.have.length(100)
    expect(() => form(fields(101))).to.throw(AdminError, 'Too many form fields: 101')
  })

  it('rejects a form parameter with both a value and nested parameters', () => {
    for (const text of ['a=1&a.b=2', 'a.b=2&a=1', 'a.b.c=1&a.b=2']) {
      expect(() => form(text)).to.throw(AdminError, 'both as a value and through nested fields')
    }
  })
})

describe('JSON parameters', () => {
  it('nests JSON parameters at dots on every level, except within lists', () => {
    expect(json({ 'config.a': 1, config: { 'b.c': 2, d: [{ 'e.f': 3 }] } })).to.deep.equal({
      config: { a: 1, b: { c: 2 }, d: [{ 'e.f': 3 }] },
    })
  })

  it('keeps brackets in names of JSON parameters', () => {
    expect(json({ 'a[1]': 'x', b: { '1': 'y' } })).to.deep.equal({ 'a[1]': 'x', b: { '1': 'y' } })
  })

  it('keeps empty objects, empty lists and null', () => {
    expect(json({ a: {}, b: [], c: null })).to.deep.equal({ a: {}, b: [], c: null })
  })

  it('overrides the query string by JSON parameters', () => {
    expect(nest(parseForm('name=query&size=3'), { name: 'body' })).to.deep.equal({ name: 'body', size: '3' })
  })
})

describe('hostile parameters', () => {
  it('keeps parameters from reaching a prototype', () => {
    const hostile = [
      '__proto__.polluted=1',
      'constructor.prototype.polluted=1',
      '__proto__[polluted]=1',
      '[__proto__]=1',
    ]
    for (const text of hostile) form(text)
    json(JSON.parse('{"__proto__":{"polluted":1},"a":{"__proto__.polluted":1}}'))
    expect(({} as { polluted?: unknown }).polluted).to.equal(undefined)
    expect(Object.keys(form('__proto__.a=1'))).to.deep.equal(['__proto__'])
  })

  it('rejects parameters above the nesting limit, by dots, brackets, objects or lists', () => {
    const deep = (open: string, close: string) =>
      JSON.parse(`{"a":${open.repeat(5000)}1${close.repeat(5000)}}`)
    expect(() => form(`${'a.'.repeat(5000)}a=1`)).to.throw(AdminError, '32 levels')
    expect(() => form(`a${'[b]'.repeat(5000)}=1`)).to.throw(AdminError, '32 levels')
    expect(() => json(deep('{"a":', '}'))).to.throw(AdminError, '32 levels')
    expect(() => json(deep('[', ']'))).to.throw(AdminError, '32 levels')
  })

  it("rejects text that Postgres can't store, and reports the parameter", () => {
    const text = 'a contains a character that cannot be stored: NUL or an unpaired surrogate'
    for (const bad of ['x\0', '\ud800', '\udc00x']) {
      for (const body of [{ a: bad }, { a: [bad] }, { a: [{ [bad]: 1 }] }] as JsonObject[]) {
        expect(() => json(body))
          .to.throw(ValidationError)
          .with.deep.property('errors', { a: text })
      }
      expect(() => json({ b: { a: bad } }))
        .to.throw(ValidationError)
        .with.deep.property('errors', { 'b.a': text })
      expect(() => json({ [bad]: 1 })).to.throw(ValidationError)
    }
    expect(() => form('a=%00')).to.throw(ValidationError)
    expect(json({ a: '💥' })).to.deep.equal({ a: '💥' })
  })

  it('returns JSON without dots in names unchanged @slow', () => {
    const key = fc.stringMatching(/^[^.\0]*$/u)
    const { tree } = fc.letrec<{ tree: Json; object: JsonObject }>((tie) => ({
      tree: fc.oneof(
        { maxDepth: 4, withCrossShrink: true },
        fc.oneof(
          fc.string().filter((text) => !text.includes('\0')),
          fc.integer(),
          fc.boolean(),
          fc.constant(null),
        ),
        fc.array(tie('tree'), { maxLength: 4 }),
        tie('object'),
      ),
      object: fc.dictionary(key, tie('tree'), { maxKeys: 4 }),
    }))
    fc.assert(
      fc.property(fc.dictionary(key, tree), (body) => {
        expect(JSON.stringify(json(body as JsonObject))).to.equal(JSON.stringify(body))
      }),
    )
  })
})
