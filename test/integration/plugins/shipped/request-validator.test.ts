import { expect } from 'chai'
import type { Json, JsonObject } from '../../../../src/base/json.ts'
import { compile } from '../../../../src/plugins/shipped/request-validator/validator.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { jsonType, validationResultOf } from '../../../support/plugins/validator-trial.ts'
import { route } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'

describe('request-validator', () => {
  let plugin: RoutePlugin
  before(async () => {
    plugin = await RoutePlugin.start('request-validator')
  })
  after(() => plugin?.stop())

  const use = (schema: Json, config: JsonObject = {}) =>
    plugin.configure({
      body_schema: JSON.stringify(schema),
      version: 'draft4',
      verbose_response: true,
      ...config,
    })
  const post = (value: Json, headers = jsonType) =>
    validationResultOf(plugin, '/', headers, { method: 'POST', body: JSON.stringify(value) })
  const postAs = (type: string) => post(1, ['Content-Type', type])

  it("returns Kong's messages by default", async () => {
    const parameter_schema = [{ in: 'header', name: 'A', required: false, schema: '{"type":"integer"}' }]
    await use({ type: 'integer' }, { verbose_response: false, parameter_schema })
    expect(await post(1)).equal('valid')
    expect(await post('1')).equal("400 request body doesn't conform to schema")
    expect(await post(1, [...jsonType, 'A', 'x'])).equal("400 request param doesn't conform to schema")
    expect(await postAs('text/plain')).equal('400 specified Content-Type is not allowed')
    expect(await validationResultOf(plugin, '/')).equal("400 request body doesn't conform to schema")
  })

  it('skips the patterns that it cannot run if asked to, and warns of them and of another draft', async () => {
    const schema = { $schema: 'http://json-schema.org/draft-07/schema#', pattern: '(?!a)', maxLength: 1 }
    const parameter_schema = [{ in: 'query', name: 'a', schema: '{"pattern":"(?!a)"}' }]
    const { config } = await use(schema, { parameter_schema, skip_unsupported_patterns: true })
    expect([await post('a'), await post('ab')]).deep.equal([
      'valid',
      '400 body must have at most 1 character',
    ])
    expect((await compile(config as never)).map(({ message }) => message)).deep.equal([
      'these patterns are not checked: #/pattern',
      'these parts are not checked: keywords that the dialect at #/$schema has and draft 4 lacks',
      'these patterns are not checked: query parameter a at #/pattern',
    ])
    expect(await plugin.refusalOf({ parameter_schema })).contain('set skip_unsupported_patterns')
  })

  it('uses the draft that is configured, and accepts nullable in each', async () => {
    const verdicts = []
    for (const version of ['draft4', 'draft6', 'draft7', 'draft201909', 'draft202012']) {
      await use(
        {
          type: 'array',
          nullable: true,
          contains: { type: 'string' },
          minContains: 2,
          prefixItems: [{ type: 'integer' }],
        },
        { version },
      )
      expect(await post(null)).equal('valid')
      verdicts.push(
        [await post([1]), await post([1, 'a']), await post(['a', 'b'])].filter((one) => one === 'valid')
          .length,
      )
    }
    expect(verdicts).deep.equal([3, 2, 2, 1, 0])
  })

  it('limits arrays by maxLength only in draft4 with array_length_compat', async () => {
    await use({ maxLength: 1 })
    expect(await post([1, 2])).equal('400 body must have at most 1 item')
    for (const config of [{ array_length_compat: false }, { version: 'draft7' }]) {
      await use({ maxLength: 1 }, config)
      expect(await post([1, 2])).equal('valid')
    }
  })

  it('rejects a charset that is neither listed nor UTF-8, unless that check is off', async () => {
    const utf8 = 'application/json; charset=utf-8'
    await use({ type: 'integer' })
    expect(await postAs(utf8)).equal('valid')
    expect(await postAs('application/json; charset=latin1')).equal(
      '400 Content-Type must be application/json',
    )
    await use({ type: 'integer' }, { allowed_content_types: ['application/json; charset=UTF-8'] })
    expect([await postAs(utf8), await postAs('application/json')]).deep.equal(['valid', 'valid'])
    await use({ type: 'integer' }, { content_type_parameter_validation: false })
    expect(await postAs(utf8)).equal('valid')
    expect(await postAs('application/json; charset=utf-16')).equal('400 Content-Type must have charset UTF-8')
  })

  it('checks only JSON among the allowed types', async () => {
    await use({ type: 'string' }, { allowed_content_types: ['application/*', 'multipart/form-data'] })
    expect(await postAs('multipart/form-data; boundary=--=_a/b')).equal('valid')
    expect(await postAs('application/xml')).equal('valid')
    expect(await postAs('application/vnd.api+json')).equal('400 body must be a string')
    expect(await postAs('text/xml')).match(/^400 Content-Type/)
  })

  // https://github.com/Kong/go-apiops/issues/203
  it('accepts what decK writes', async () => {
    const schema = '{"$ref":"#/definitions/n","definitions":{"n":{"type":"integer"}}}'
    const parameter = { in: 'query', name: 'a', required: null, explode: true, style: 'form', schema }
    await use({}, { parameter_schema: [parameter, { ...parameter, name: 'b', schema: '{}' }] })
    expect([await validationResultOf(plugin, '/'), await validationResultOf(plugin, '/?a=1&b=x')]).deep.equal(
      ['valid', 'valid'],
    )
    expect(await validationResultOf(plugin, '/?a=x')).equal('400 query parameter a must be an integer')
    await plugin.configure({ parameter_schema: [] })
    expect(await postAs('text/plain')).equal('valid')
  })

  it("takes path parameters from the route's captures", async () => {
    const parameter_schema = [{ in: 'path', name: 'id', required: true, schema: '{"enum":[7,"ä/b"]}' }]
    const config = await route.complete('request-validator', { parameter_schema })
    route
      .forward(plugin.gateway, { url: plugin.upstream.url, host: 'pets', path: '~/pets/(?<id>[^#?/]+)$' })
      .addPlugin('request-validator', config)
    const answers = ['7', '%C3%A4%2Fb', '8'].map((id) =>
      ask(plugin.gateway.port, `/pets/${id}`, { headers: ['Host', 'pets'] }),
    )
    expect((await Promise.all(answers)).map(({ status }) => status)).deep.equal([200, 200, 400])
  })

  it('reports the field and the location of a schema that it cannot run', async () => {
    const parameter_schema = [{ in: 'query', name: 'a', schema: '{"minimum":"1"}' }]
    const causes: [JsonObject, string][] = [
      [{}, 'set body_schema or parameter_schema'],
      [{ body_schema: '{"type":"object"}' }, 'set version to its draft'],
      [{ body_schema: '[{"a":{"type":"string","is_regex":true}}]' }, '#/0/a/is_regex: is not supported'],
      [{ body_schema: '[{"a":{"type":"text"}}]' }, '#/0/a: type must be one of'],
      [{ body_schema: '{"type":', version: 'draft4' }, 'invalid JSON'],
      [
        { body_schema: '{}', allowed_content_types: ['json'] },
        'in allowed_content_types is not a media type',
      ],
      [{ parameter_schema }, 'query parameter a at #/minimum'],
    ]
    for (const [config, cause] of causes) expect(await plugin.refusalOf(config)).contain(cause)
  })

  describe("with Kong's schema language", () => {
    const string = { type: 'string' }
    const cases: Record<string, [field: JsonObject, valid: Json[], invalid: Json[]]> = {
      'a required string': [{ ...string, required: true }, ['a'], ['', null, 1]],
      'an optional integer': [{ type: 'integer', between: [1, 3], ne: 2 }, [1, 3, null], [0, 2, 4, 1.5]],
      lengths: [{ ...string, len_min: 0, len_max: 2 }, ['', 'ab'], ['abc']],
      'Lua patterns': [
        { ...string, match: '^%d+%..$', not_match: '0' },
        ['12.a', '1.\n'],
        ['12a', '10.a', '1.ab'],
      ],
      'lists of patterns': [
        {
          ...string,
          match_all: [{ pattern: 'a' }],
          match_none: [{ pattern: 'b' }],
          match_any: { patterns: ['c', 'd'] },
        },
        ['ad'],
        ['a', 'abc', 'c'],
      ],
      starts_with: [{ ...string, starts_with: 'a.' }, ['a.b'], ['ab', 'ba.']],
      uuid: [{ ...string, uuid: true }, ['00000000-0000-4000-8000-00000000000a'], ['a']],
      'an array': [
        { type: 'array', elements: { ...string, one_of: ['a', 'b'] }, contains: 'a', len_max: 2 },
        [['a', 'b']],
        [['b'], ['a', 'c'], ['a', 'a', 'a']],
      ],
      'a map': [
        { type: 'map', keys: { ...string, len_eq: 1 }, values: { type: 'number', gt: 0 } },
        [{ a: 1 }],
        [{ ab: 1 }, { a: 0 }],
      ],
      'a record': [
        { type: 'record', fields: [{ b: { type: 'boolean', required: true } }] },
        [{ b: true }],
        [{}, { b: true, c: 1 }],
      ],
    }
    for (const [name, [field, valid, invalid]] of Object.entries(cases))
      it(`checks ${name}`, async () => {
        await use([{ a: field }], { version: 'kong' })
        for (const a of valid) expect(await post({ a }), JSON.stringify(a)).equal('valid')
        for (const a of invalid) expect(await post({ a }), JSON.stringify(a)).match(/^400 body \/a/)
      })
  })
})
