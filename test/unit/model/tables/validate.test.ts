import { expect } from 'chai'
import fc from 'fast-check'
import type { Json, JsonObject, Row } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import {
  commonFields,
  coreFields,
  type TableField,
  type TableFields,
} from '../../../../src/model/tables/define.ts'
import { ValidationError } from '../../../../src/model/tables/errors.ts'
import { type Shape, validate, type WriteMode } from '../../../../src/model/tables/validate.ts'

const id = '4d924084-1adb-40a5-c042-63b19db421d1'
const create: WriteMode = { mode: 'create' }

const site: Shape = {
  fields: {
    ...coreFields,
    name: { type: 'string' },
    host: { type: 'string', check: (host) => ({ value: String(host).toLowerCase() }) },
    url: { type: 'url', required: true },
    enabled: { type: 'boolean', default: true },
  },
}
const consumer: Shape = {
  fields: { ...coreFields, username: { type: 'string' }, custom_id: { type: 'string' } },
  atLeastOneOf: ['custom_id', 'username'],
}

function check(shape: Shape, input: JsonObject, task: WriteMode = create): Row {
  return validate(shape, input, task, systemRandom)
}

function errorsOf(shape: Shape, input: JsonObject, task: WriteMode = create): unknown {
  try {
    return { accepted: check(shape, input, task) }
  } catch (error) {
    if (error instanceof ValidationError) return error.errors
    throw error
  }
}

const one = (field: TableField): Shape => ({ fields: { it: field } })
const value = (field: TableField, it: Json) => check(one(field), { it }).it
const error = (field: TableField, it: Json) => (errorsOf(one(field), { it }) as JsonObject).it

describe('validate', () => {
  describe('coercion', () => {
    it('strips white space around strings', () => {
      expect(value({ type: 'string' }, '  a b\n')).to.equal('a b')
      expect(error({ type: 'string' }, 5)).to.equal('it is not a string')
    })

    it('keeps white space around secrets, unless there is nothing else', () => {
      const password: TableField = { type: 'string', secret: true }
      expect(value(password, ' two words \n')).to.equal(' two words \n')
      expect(value(password, ' \n')).to.equal(null)
      expect(
        check(one({ type: 'table', fields: { password } }), { it: { password: ' a ' } }).it,
      ).to.deep.equal({
        password: ' a ',
      })
      expect(value({ type: 'array', secret: true }, [' a '])).to.deep.equal([' a '])
      expect(value({ type: 'url', secret: true }, ' http://a ')).to.equal('http://a')
    })

    it('accepts numbers as strings, but only finite ones', () => {
      expect(value({ type: 'number' }, '10')).to.equal(10)
      expect(value({ type: 'number' }, ' -1.5e3 ')).to.equal(-1500)
      for (const bad of ['', 'ten', '0x10', '1e999', 'NaN', 'Infinity', true, [], Number.POSITIVE_INFINITY]) {
        expect(error({ type: 'number' }, bad as Json), String(bad)).to.equal('it is not a number')
      }
    })

    it('accepts booleans as strings in any case', () => {
      expect(value({ type: 'boolean' }, 'True')).to.equal(true)
      expect(value({ type: 'boolean' }, 'FALSE')).to.equal(false)
      for (const bad of ['', 'yes', 1, []]) {
        expect(error({ type: 'boolean' }, bad), String(bad)).to.equal('it is not a boolean')
      }
    })

    it('splits a string at commas, trims elements of lists and drops empty ones', () => {
      expect(value({ type: 'array' }, 'a, b ,c')).to.deep.equal(['a', 'b', 'c'])
      expect(value({ type: 'array' }, 'a,,b, ')).to.deep.equal(['a', 'b'])
      expect(value({ type: 'array' }, ['a ', '', ' '])).to.deep.equal(['a'])
      expect(value({ type: 'array' }, '')).to.deep.equal([])
      expect(value({ type: 'array' }, ['a', 1, true])).to.deep.equal(['a', '1', 'true'])
      for (const bad of [5, true, { a: 1 }, [null], [{}]]) {
        expect(error({ type: 'array' }, bad), String(bad)).to.equal('it is not a array')
      }
    })

    it('accepts [] and {} for an empty list and an empty table', () => {
      expect(value({ type: 'array' }, {})).to.deep.equal([])
      expect(value({ type: 'table' }, [])).to.deep.equal({})
    })

    it('keeps tables unchanged', () => {
      expect(value({ type: 'table' }, { a: { b: [1] } })).to.deep.equal({ a: { b: [1] } })
      for (const bad of ['', 'a', 5, ['a']])
        expect(error({ type: 'table' }, bad)).to.equal('it is not a table')
    })

    it('accepts URLs with a scheme and a host', () => {
      expect(value({ type: 'url' }, ' http://a.com ')).to.equal('http://a.com')
      const bad = [
        'a.com',
        'http://',
        'http:/a.com',
        'mailto:a@b.c',
        'http://a b.com',
        'http://a\nb',
        'http://a:99999',
        5,
      ]
      for (const text of bad) expect(error({ type: 'url' }, text), String(text)).to.equal('it is not a url')
    })

    it('accepts lower-case UUIDs as IDs', () => {
      expect(value({ type: 'id' }, id)).to.equal(id)
      for (const bad of [id.toUpperCase(), 'abc', `${id}0`]) {
        expect(error({ type: 'id' }, bad)).to.equal(`${bad} is not a valid uuid`)
      }
      expect(error({ type: 'id' }, 5)).to.equal('5 is not a valid uuid')
    })

    it('takes linear time for invalid values', () => {
      const long = '1'.repeat(2_000_000)
      expect(error({ type: 'number' }, `${long}x`)).to.equal('it is not a number')
      expect(error({ type: 'url' }, `http://${long} `.concat('x'))).to.equal('it is not a url')
    })
  })

  describe('the order of checks', () => {
    it('fills in defaults before checks', () => {
      expect(check(one({ type: 'number', default: '5' }), {})).to.deep.equal({ it: 5 })
      expect(check(one({ type: 'number', default: () => 5 }), { it: null })).to.deep.equal({ it: 5 })
    })

    it('reports the value and all allowed values of an enum', () => {
      const field: TableField = { type: 'string', enum: ['A', 'B'] }
      expect(error(field, 'c')).to.equal('"c" is not allowed. Allowed values are: "A", "B"')
      expect(value(field, 'B')).to.equal('B')
    })

    it('checks each element of a list against an enum', () => {
      const field: TableField = { type: 'array', enum: ['exp', 'nbf'] }
      const text = (word: string) => `"${word}" is not allowed. Allowed values are: "exp", "nbf"`
      expect(value(field, 'nbf,exp')).to.deep.equal(['nbf', 'exp'])
      expect(error(field, 'exp,a,b')).to.deep.equal([text('a'), text('b')])
    })

    it('rejects fractions for integers', () => {
      const field: TableField = { type: 'number', whole: true }
      expect([value(field, '-5'), error(field, 5.5)]).to.deep.equal([
        -5,
        'it must be a whole number, got 5.5',
      ])
    })

    it('checks a pattern', () => {
      expect(error({ type: 'string', pattern: /^a/ }, 'b')).to.equal('it has an invalid value')
    })

    it('runs the check of a field last, and only on valid values', () => {
      const asked: Json[] = []
      const field: TableField = {
        type: 'number',
        check(given) {
          asked.push(given)
          return Number(given) < 0 ? { error: 'too low' } : { value: Number(given) + 1 }
        },
      }
      expect(error(field, 'x')).to.equal('it is not a number')
      expect(error(field, '-1')).to.equal('too low')
      expect(value(field, '1')).to.equal(2)
      expect(asked).to.deep.equal([-1, 1])
    })

    it('reports everything at once, unknown attributes last', () => {
      const errors = errorsOf(
        { fields: { a: { type: 'string', required: true }, b: { type: 'number' } } },
        { c: 1, b: 'x' },
      )
      expect(Object.entries(errors as object)).to.deep.equal([
        ['a', 'a is required'],
        ['b', 'b is not a number'],
        ['c', 'c is an unknown field'],
      ])
    })

    it('reports each error once, also in a full replacement', () => {
      const errors = errorsOf(site, { id, created_at: 1, host: 'a.com' }, { mode: 'replace' })
      expect(errors).to.deep.equal({ url: 'url is required' })
    })
  })

  describe('missing values', () => {
    it('include null and blank strings', () => {
      for (const nothing of [null, '', '  ']) {
        expect(value({ type: 'string' }, nothing)).to.equal(null)
        expect(value({ type: 'string', default: 'd' }, nothing)).to.equal('d')
        expect(error({ type: 'string', required: true }, nothing)).to.equal('it is required')
        expect(value({ type: 'id' }, nothing)).to.equal(null)
      }
      expect(value({ type: 'number' }, null)).to.equal(null)
      expect(error({ type: 'boolean', required: true }, null)).to.equal('it is required')
    })

    it('do not include an empty list', () => {
      expect(value({ type: 'array', required: true }, '')).to.deep.equal([])
    })
  })

  describe('nested attributes', () => {
    const limits: TableFields = { second: { type: 'number' }, name: { type: 'string', required: true } }
    const config: TableField = { type: 'table', fields: { limits: { type: 'table', fields: limits } } }

    it('are reported by dotted path, with their own name in the message', () => {
      expect(errorsOf({ fields: { config } }, { config: { limits: { second: 'x', z: 1 } } })).to.deep.equal({
        'config.limits.second': 'second is not a number',
        'config.limits.name': 'name is required',
        'config.limits.z': 'z is an unknown field',
      })
    })

    it('get defaults and are required in a missing table', () => {
      const fields: TableFields = { a: { type: 'number', default: 1 }, b: { type: 'number' } }
      expect(check({ fields: { config: { type: 'table', fields } } }, {})).to.deep.equal({ config: { a: 1 } })
      const required: TableFields = { url: { type: 'url', required: true } }
      expect(errorsOf({ fields: { config: { type: 'table', fields: required } } }, {})).to.deep.equal({
        'config.url': 'url is required',
      })
    })

    it('are checked under each key of a table with free keys', () => {
      const free: Shape = { fields: { limits: { type: 'table', each: { minute: { type: 'number' } } } } }
      expect(check(free, { limits: { video: { minute: '5' } } })).to.deep.equal({
        limits: { video: { minute: 5 } },
      })
      expect(errorsOf(free, { limits: { video: { minute: 'x' }, image: 5 } })).to.deep.equal({
        'limits.video.minute': 'minute is not a number',
        'limits.image': 'image is not a table',
      })
    })

    it('skip the table-level rule if they are invalid', () => {
      const whole: TableField = {
        ...config,
        fields: { n: { type: 'number' } },
        check: () => ({ error: 'whole' }),
      }
      expect(errorsOf({ fields: { config: whole } }, { config: {} })).to.deep.equal({ config: 'whole' })
      expect(errorsOf({ fields: { config: whole } }, { config: { n: 'x' } })).to.deep.equal({
        'config.n': 'n is not a number',
      })
    })
  })

  describe('a patch', () => {
    const shape: Shape = {
      fields: {
        ...commonFields,
        name: { type: 'string', required: true, immutable: true },
        note: { type: 'string' },
        enabled: { type: 'boolean', default: true },
        config: {
          type: 'table',
          fields: {
            keys: { type: 'array', default: ['k'] },
            hide: { type: 'boolean', default: false },
            add: { type: 'table', fields: { headers: { type: 'array' }, form: { type: 'array' } } },
            free: { type: 'table', each: { n: { type: 'number' } } },
          },
        },
      },
    }
    const current: Row = {
      id,
      created_at: 1000,
      name: 'n',
      note: 'x',
      enabled: false,
      config: { keys: ['a'], hide: true, add: { headers: ['h'], form: ['f'] }, free: { a: { n: 1 } } },
    }
    const patch = (input: JsonObject) => check(shape, input, { mode: 'patch', current })

    it('keeps missing attributes, with or without defaults', () => {
      expect(patch({ note: 'y' })).to.deep.equal({ ...current, note: 'y' })
    })

    it('merges tables of fixed attributes at every level', () => {
      expect(patch({ config: { add: { form: 'g,h' } } }).config).to.deep.equal({
        ...(current.config as JsonObject),
        add: { headers: ['h'], form: ['g', 'h'] },
      })
    })

    it('replaces lists and tables of free keys', () => {
      expect(patch({ config: { keys: [], free: { b: { n: '2' } } } }).config).to.deep.equal({
        keys: [],
        hide: true,
        add: { headers: ['h'], form: ['f'] },
        free: { b: { n: 2 } },
      })
    })

    it('resets attributes to their default or unsets them on null', () => {
      expect(patch({ note: null, enabled: null })).to.deep.equal({ ...current, note: null, enabled: true })
      expect(patch({ config: { keys: null, add: null } }).config).to.deep.equal({
        keys: ['k'],
        hide: true,
        free: { a: { n: 1 } },
      })
      expect(errorsOf(shape, { name: null }, { mode: 'patch', current })).to.deep.include({
        name: 'name is required',
      })
    })

    it('accepts an empty list for an empty table, which changes nothing', () => {
      expect(patch({ config: [] }).config).to.deep.equal(current.config)
    })

    it('refuses to change immutable attributes, but accepts the same value', () => {
      expect(patch({ name: 'n' })).to.deep.equal(current)
      expect(errorsOf(shape, { name: 'm' }, { mode: 'patch', current })).to.deep.equal({
        name: 'name cannot be updated',
      })
      expect(errorsOf(shape, { id, name: 'm' }, { mode: 'replace', current })).to.deep.equal({
        name: 'name cannot be updated',
      })
    })

    it('never changes id and created_at', () => {
      const other = '00000000-0000-4000-8000-000000000000'
      expect(patch({ id: other, created_at: '5' })).to.deep.equal(current)
      expect(errorsOf(shape, { id: 'x', created_at: 'x' }, { mode: 'patch', current })).to.deep.equal({
        id: 'x is not a valid uuid',
        created_at: 'created_at is not a timestamp',
      })
    })

    it('drops stored attributes that are no longer defined', () => {
      const old: Row = { ...current, config: { hide: true, gone: 1 } }
      expect(check(shape, { config: { hide: false } }, { mode: 'patch', current: old }).config).to.deep.equal(
        {
          keys: ['k'],
          hide: false,
        },
      )
    })

    it('keeps stored values that fail newer checks, unless the rest of the patch makes them invalid', () => {
      const limits: TableFields = {
        minute: { type: 'number', whole: true },
        hour: { type: 'number' },
        scopes: { type: 'array' },
        needs_scopes: {
          type: 'boolean',
          check: (_, { scopes }) => (scopes ? undefined : { error: 'there are no scopes' }),
        },
      }
      const shape = one({ type: 'table', fields: limits })
      const stored = { minute: 5.5, scopes: ['a'], needs_scopes: true }
      const patch: WriteMode = { mode: 'patch', current: { it: stored } }
      expect(check(shape, { it: { hour: 9 } }, patch).it).to.deep.equal({ ...stored, hour: 9 })
      expect(check(shape, { it: stored }, { mode: 'replace', current: { it: stored } }).it).to.deep.equal(
        stored,
      )
      expect(errorsOf(shape, { it: { minute: 6.5, scopes: null } }, patch)).to.deep.equal({
        'it.minute': 'minute must be a whole number, got 6.5',
        'it.needs_scopes': 'there are no scopes',
      })
    })

    it('reports the attribute that it blanks if an alternative is required', () => {
      const row: Row = { id, created_at: 0, username: 'bob', custom_id: null }
      const text = "At least a 'custom_id' or a 'username' must be specified"
      const task: WriteMode = { mode: 'patch', current: row }
      expect(errorsOf(consumer, { username: '' }, task)).to.deep.equal({ username: text })
      expect(errorsOf(consumer, { username: '', custom_id: '' }, task)).to.deep.equal({
        username: text,
        custom_id: text,
      })
      expect(check(consumer, { username: '', custom_id: '7' }, task)).to.deep.include({
        username: null,
        custom_id: '7',
      })
    })
  })

  describe('a replacement', () => {
    it('requires created_at if the entity does, checks it and ignores it', () => {
      const input = { id, host: 'a.com', url: 'http://a.com' }
      expect(errorsOf(site, input, { mode: 'replace' })).to.deep.equal({
        created_at: 'created_at is required',
      })
      expect(errorsOf(site, { ...input, created_at: 'x' }, { mode: 'replace' })).to.deep.equal({
        created_at: 'created_at is not a timestamp',
      })
      expect(check(site, { ...input, created_at: '5' }, { mode: 'replace' })).not.to.have.property(
        'created_at',
      )
      const current: Row = { id, created_at: 1000 }
      expect(check(site, { ...input, created_at: 5 }, { mode: 'replace', current }).created_at).to.equal(1000)
    })

    it('unsets missing attributes', () => {
      const current: Row = { id, created_at: 1000, username: 'a', custom_id: 'b' }
      const row = check(consumer, { id, created_at: 1000, username: 'a' }, { mode: 'replace', current })
      expect(row).to.deep.equal({ id, created_at: 1000, username: 'a', custom_id: null })
    })
  })

  describe('hostile input', () => {
    const hostile = JSON.parse(
      '{"__proto__":{"a":1},"constructor":"x","toString":1,"username":"bob"}',
    ) as JsonObject

    it('ignores inherited properties', () => {
      const errors = errorsOf(consumer, hostile) as object
      expect(Object.entries(errors)).to.deep.equal([
        ['__proto__', '__proto__ is an unknown field'],
        ['constructor', 'constructor is an unknown field'],
        ['toString', 'toString is an unknown field'],
      ])
      expect(({} as { a?: unknown }).a).to.equal(undefined)
    })

    it('keeps unusual names in tables with free keys', () => {
      const free: Shape = { fields: { it: { type: 'table', each: { n: { type: 'number' } } } } }
      const input = JSON.parse('{"it":{"__proto__":{"n":1}}}') as JsonObject
      expect(JSON.stringify(check(free, input))).to.equal('{"it":{"__proto__":{"n":1}}}')
    })

    it('becomes a row or is rejected as invalid', () => {
      const json = fc.jsonValue() as fc.Arbitrary<Json>
      const names = fc.constantFrom(...Object.keys(site.fields), '__proto__', 'constructor', 'x')
      fc.assert(
        fc.property(
          fc.dictionary(names, json),
          fc.constantFrom('create', 'patch', 'replace'),
          (input, mode) => {
            const row = { id, created_at: 0, name: 'n', host: 'a.com', url: 'http://a.com' }
            const task = mode === 'patch' ? { mode, current: row } : ({ mode } as WriteMode)
            expect(errorsOf(site, input, task as WriteMode)).to.be.an('object')
          },
        ),
      )
    })
  })

  it('accepts its own result as a replacement, unchanged', () => {
    const label = fc.stringMatching(/^[a-z][a-z0-9]{1,9}$/)
    const inputs = fc.record(
      {
        name: fc.stringMatching(/^[\w.~-]{1,20}$/),
        host: label.map((a) => `${a}.COM`),
        url: label.map((a) => ` https://${a}.com/x?y=1 `),
        enabled: fc.constantFrom(true, false, 'True', 'false'),
      },
      { requiredKeys: ['host', 'url'] },
    )
    fc.assert(
      fc.property(inputs, (input) => {
        const row: Row = { ...check(site, input as JsonObject), id, created_at: 1000 }
        const again = check(site, row, { mode: 'replace', current: row })
        expect(again).to.deep.equal(row)
      }),
    )
  })
})
