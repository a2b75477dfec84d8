// A form must save exactly the value that it displays.
import { expect } from 'chai'
import fc from 'fast-check'
import {
  boxesOf,
  formatValue,
  notationOf,
  parseBoxes,
  parseText,
  withLineEndsOf,
} from '../../../../src/admin/ui/forms/field-text.ts'
import {
  type FieldSchema,
  type FormField,
  formFieldsOf,
  rowOf,
  valueAt,
} from '../../../../src/admin/ui/forms/form-field.ts'
import { systemClock } from '../../../../src/base/clock.ts'
import type { Json } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { GatewayModel } from '../../../../src/model/model.ts'
import { pluginTypes } from '../../../../src/node/host/plugins.ts'
import { gatewayPlugins } from '../../../../src/plugins/shipped/plugins.ts'

const model = new GatewayModel({ plugins: pluginTypes([]), clock: systemClock, random: systemRandom })

const asSchema = (document: unknown) => document as FieldSchema
const formOf = (plugin: string) => formFieldsOf([asSchema(model.pluginDocument(plugin))], undefined, plugin)
const fieldOf = (plugin: string, path: string) => formOf(plugin).find((one) => one.path === path) as FormField

const text = { type: 'string' }
const list: FormField = { path: 'config.rules', type: 'array', elements: text }
const map: FormField = { path: 'config.texts', type: 'map', values: text }

describe('fields of an Admin UI form', () => {
  const forms: Record<string, readonly FormField[]> = {
    ...Object.fromEntries(
      [...model.entities.keys()].map((name) => [name, formFieldsOf([asSchema(model.entityDocument(name))])]),
    ),
    ...Object.fromEntries(gatewayPlugins.map(({ name }) => [`plugin ${name}`, formOf(name)])),
    'a custom plugin': [
      list,
      map,
      { path: 'config.anything', type: 'map' },
      { path: 'config.text', ...text },
    ],
  }

  // The values have the types of their fields, and ignore all other rules. So the valid values are among
  // them.
  it('keep each value of each entity and plugin after all their controls were edited and restored @slow', () => {
    for (const [name, form] of Object.entries(forms)) {
      const fields = form.filter(({ type }) => type !== 'boolean' && type !== 'foreign')
      const rows = fc
        .tuple(...fields.map((field) => fc.tuple(fc.constant(field.path), valuesOf(field))))
        .map(rowOf)
      const isKept = fc.property(rows, (row) => {
        const saved = rowOf(fields.map((field) => [field.path, retyped(field, valueAt(row, field.path))]))
        expect(JSON.stringify(saved), name).to.equal(JSON.stringify(row))
      })
      fc.assert(isKept, { numRuns: 40 })
    }
  })

  it('are secret within a secret record, and if a list or a map holds a secret', () => {
    const login = { type: 'record', fields: [{ user: text }, { password: { ...text, encrypted: true } }] }
    const fields = [
      { login },
      { sealed: { type: 'record', encrypted: true, fields: [{ token: text }] } },
      { logins: { type: 'map', values: login } },
      { names: { type: 'array', elements: text } },
    ]
    const secrets = formFieldsOf([asSchema({ fields })]).filter(({ encrypted }) => encrypted)
    expect(secrets.map(({ path }) => path)).to.deep.equal(['login.password', 'sealed.token', 'logins'])
    expect(fieldOf('http-log', 'config.headers').encrypted).to.equal(true)
  })

  it('use multi-line boxes for Lua code, even while it is short or missing', () => {
    expect(notationOf(fieldOf('pre-function', 'config.access'), [])).to.equal('boxes')
    expect(notationOf(fieldOf('post-function', 'config.log'), ['return'])).to.equal('boxes')
    expect(notationOf(fieldOf('http-log', 'config.custom_fields_by_lua'), null)).to.equal('boxes')
  })

  it('have one line for an API key, and a block for the key of a certificate', () => {
    const keyOf = (entity: string) => forms[entity]?.find(({ path }) => path === 'key') as FormField
    expect(notationOf(keyOf('keyauth_credentials'), null)).to.equal('line')
    expect(notationOf(keyOf('certificates'), null)).to.equal('block')
  })

  it('use the simplest notation that keeps the value', () => {
    const lists = [['a', 'b, c'], ['a\nb'], ['a\r\nb'], [' a'], ['a\rb'], ['']]
    expect(lists.map((value) => notationOf(list, value))).to.deep.equal([
      'list',
      'boxes',
      'boxes',
      'boxes',
      'json',
      'json',
    ])
    const maps = [{ a: 'b: c' }, { a: 'b\nc: d' }, { 'a:b': 'c' }]
    expect(maps.map((value) => notationOf(map, value))).to.deep.equal(['map', 'boxes', 'boxes'])
  })

  it('split a list of headers at commas only if it has only header names', () => {
    const parse = (typed: string) => parseText({ ...list, path: 'config.extra_headers' }, typed, 'list')
    expect(parse('Accept, Vary')).to.deep.equal(['Accept', 'Vary'])
    expect(parse('Cache-Control: no-cache, no-store')).to.deep.equal(['Cache-Control: no-cache, no-store'])
  })

  it('reject a name that is typed twice, unless it can have several values', () => {
    const typed = 'a: 1\na: 2'
    expect(() => parseText(map, typed, 'map')).to.throw('The name “a” is used twice')
    expect(parseText({ ...map, values: list }, typed, 'map')).to.deep.equal({ a: ['1', '2'] })
  })

  it('read the ports and addresses of a stream route', () => {
    const sources = forms.routes?.find(({ path }) => path === 'sources') as FormField
    const value = parseText(sources, '80, :81\n10.0.0.0/8:82\n::1\n[::1]\n[fd00::/8]:83', 'addresses')
    expect((value as object[]).map(Object.values)).to.deep.equal([
      [null, 80],
      [null, 81],
      ['10.0.0.0/8', 82],
      ['::1', null],
      ['::1', null],
      ['fd00::/8', 83],
    ])
    expect(notationOf(sources, value)).to.equal('addresses')
  })

  it('reject an integer that would be stored with other digits', () => {
    const number = { path: 'config.account', type: 'integer' }
    expect(parseText(number, '9007199254740992', 'line')).to.equal(2 ** 53)
    const refusal = /^9007199254740993 has too many digits/
    expect(() => parseText(number, '9007199254740993', 'line')).to.throw(refusal)
    expect(() => parseText(map, '{"a": [9007199254740993]}', 'json')).to.throw(refusal)
  })

  it('reject map entries with a duplicate or empty name', () => {
    const box = { name: 'a', text: 'b' }
    expect(() => parseBoxes(map, [box, box])).to.throw('The name “a” is used twice')
    expect(() => parseBoxes(map, [{ ...box, name: '' }])).to.throw('Each value needs a name')
  })
})

/**
 * Returns the value that a form saves after a letter was typed into each control of the field, and deleted
 * again.
 */
function retyped(field: FormField, value: Json): Json {
  // HTML's "value sanitization" of an input, and the "API value" of a textarea.
  const input = (shown: string) => shown.replace(/\r|\n/g, '')
  const textarea = (shown: string) => withLineEndsOf(shown, shown.replace(/\r\n|\r/g, '\n'))
  const notation = notationOf(field, value)
  if (notation === 'boxes')
    return parseBoxes(
      field,
      boxesOf(value).map((box) => ({ name: input(box.name), text: textarea(box.text) })),
    )
  const control = notation === 'line' ? input : textarea
  return parseText(field, control(formatValue(field, value, notation)), notation)
}

const pieces = [
  'a',
  'b',
  'é',
  '1',
  '/',
  ' ',
  '\t',
  '\n',
  '\n',
  '\r\n',
  '\r',
  ',',
  ':',
  ': ',
  '"',
  '\u2028',
  '__proto__',
]
const texts = fc.string({ unit: fc.constantFrom(...pieces), minLength: 1, maxLength: 4 })

/** An empty value is left out: its control is empty, and a draft sends no field whose text is unchanged. */
function valuesOf({ type, one_of, elements, values, fields }: FieldSchema): fc.Arbitrary<Json> {
  const member = (field: FieldSchema = text) =>
    field.type === 'string'
      ? fc.oneof({ weight: 9, arbitrary: valuesOf(field) }, fc.constant(''))
      : valuesOf(field)
  if (one_of) return fc.constantFrom(...one_of)
  if (type === 'boolean') return fc.boolean()
  if (type === 'integer') return fc.integer()
  if (type === 'number') return fc.double({ noNaN: true, noDefaultInfinity: true })
  if (type === 'array' || type === 'set') return fc.array(member(elements), { minLength: 1, maxLength: 3 })
  if (type === 'map') return fc.dictionary(texts, member(values), { minKeys: 1, maxKeys: 3 })
  const members = fields?.flatMap(Object.entries).map(([name, field]) => [name, valuesOf(field)])
  return members ? (fc.record(Object.fromEntries(members)) as fc.Arbitrary<Json>) : texts
}
