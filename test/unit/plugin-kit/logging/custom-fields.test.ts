import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { Fault } from '../../../../src/model/fault.ts'
import { customFields, withCustomFields } from '../../../../src/plugin-kit/logging/custom-fields.ts'

const record = {
  request: { method: 'GET', uri: '/a?b=1', headers: { 'x-team': 'red' } },
  response: { status: 404, headers: { server: 's' } },
  client_ip: '10.0.0.1',
  route: { id: 'r' },
}

describe('custom_fields_by_lua', () => {
  const set = (fields: { [name: string]: string }): JsonObject => withCustomFields(record, fields)
  const check = (lua: string) => customFields.custom_fields_by_lua.values.format(lua)

  const values: readonly (readonly [lua: string, value: unknown])[] = [
    ['return "production"', 'production'],
    [" return 'it\\'s'\n", "it's"],
    ['return "a\\n\\"b\\"\\\\ \\065"', 'a\n"b"\\ A'],
    ['return 1.5;', 1.5],
    ['return false', false],
    ['return ngx.var.remote_addr', '10.0.0.1'],
    ['return kong.request.get_method()', 'GET'],
    ['return kong.request.get_path()', '/a'],
    ['return kong.response.get_status()', 404],
    ['return kong.request.get_header("X-Team")', 'red'],
    ["return kong.response.get_header('server')", 's'],
  ]
  for (const [lua, value] of values)
    it(`understands ${lua.trim()}`, () => {
      expect(check(lua)).equal(undefined)
      expect(set({ mine: lua })).deep.equal({ ...record, mine: value })
    })

  it('removes fields with nil, and those whose getter finds nothing', () => {
    const changed = set({
      route: 'return nil',
      'request.headers': 'return',
      client_ip: 'return kong.request.get_header("no")',
    })
    expect(changed).deep.equal({ request: { method: 'GET', uri: '/a?b=1' }, response: record.response })
  })

  it('descends at dots, but not at those behind a backslash', () => {
    const changed = set({ 'request.team.name': 'return "red"', 'a\\.b': 'return 1', 'no.such': 'return nil' })
    expect(changed).deep.equal({ ...record, request: { ...record.request, team: { name: 'red' } }, 'a.b': 1 })
  })

  it('leaves the record of other plugins alone', () => {
    set({ 'request.method': 'return "x"', route: 'return nil' })
    expect(record).have.property('route')
    expect(record.request.method).equal('GET')
  })

  it('refuses programs, and says what works', () => {
    for (const lua of [
      '',
      'x',
      'return (',
      'return "a" .. "b"',
      'local x = 1 return x',
      'return os.time()',
      'returnnil',
    ]) {
      const fault = check(lua)
      expect(fault, lua).instanceOf(Fault)
      expect(String(fault?.values)).match(/Lua does not run here.*"text".*ngx\.var\.remote_addr/)
    }
  })
})
