import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import fc from 'fast-check'
import { stringify } from 'yaml'
import type { Json, JsonObject } from '../../../../src/base/json.ts'
import { compile, findRepeatedServicePath } from '../../../../src/plugins/shipped/oas-validation/validator.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { jsonType, validationResultOf } from '../../../support/plugins/validator-trial.ts'
import { route } from '../../../support/proxy/models.ts'
import { ask, begin, type RawRequest } from '../../../support/proxy/raw-http.ts'
import { until } from '../../../support/wait.ts'

const integer = { type: 'integer' }
const payment = {
  type: 'object',
  required: ['amount'],
  properties: { amount: { type: 'integer', minimum: 1 }, items: { type: 'array', items: integer } },
}
const bodyOf = (schema: Json, type = 'application/json') => ({
  required: true,
  content: { [type]: { schema } },
})
const documentOf = (paths: JsonObject, more: JsonObject = {}) => ({ openapi: '3.0.3', paths, ...more })
const payments = documentOf({ '/': { post: { requestBody: bodyOf(payment) }, get: {} } })
const inPath = (name: string, schema: Json) => ({ in: 'path', name, required: true, schema })
const noOperation = '400 method and path must match an operation'

describe('oas-validation', () => {
  let plugin: RoutePlugin
  before(async () => {
    plugin = await RoutePlugin.start('oas-validation')
  })
  after(() => plugin?.stop())

  const configOf = (document: Json, config: JsonObject = {}) => ({
    api_spec: typeof document === 'string' ? document : JSON.stringify(document),
    verbose_response: true,
    ...config,
  })
  const use = (document: Json, config?: JsonObject) => plugin.configure(configOf(document, config))
  const refusalOf = (document: Json, config?: JsonObject) => plugin.refusalOf(configOf(document, config))
  const send = (target: string, headers?: string[], request?: RawRequest) =>
    validationResultOf(plugin, target, headers, request)
  const post = (body: RawRequest['body'], headers = jsonType) =>
    send('/', headers, { method: 'POST', ...(body !== undefined && { body }) })

  it('applies the schema of a property to the spellings that Go reads as its name', async () => {
    const invalid = (name: string) =>
      `400 body must not have an invalid value under another spelling of "${name}"`
    await use(payments)
    expect(await post('{"amount":1,"Amount":-1}')).equal(invalid('amount'))
    expect(await post('{"amount":1,"ITEMſ":["a"]}')).equal(invalid('items'))
    expect(await post('{"amount":1,"Items":[1],"other":"a"}')).equal('valid')

    const properties = { id: integer, ID: { type: 'string' } }
    const condition = { not: { required: ['role'], properties: { role: { const: 'admin' } } } }
    await use(documentOf({ '/': { post: { requestBody: bodyOf({ properties, ...condition }) } } }))
    expect(await post('{"id":1,"ID":"a","other":1}')).equal('valid')
    expect(await post('{"role":"admin","Role":"user"}')).equal(invalid('role'))
  })

  it('rejects another spelling of a property that selects other rules', async () => {
    const rejected = (name: string) => `400 body must not have another spelling of "${name}"`
    const useSchema = (schema: Json, more?: JsonObject) =>
      use({ ...documentOf({ '/': { post: { requestBody: bodyOf(schema) } } }), ...more })
    await useSchema({ not: { required: ['admin'] }, dependencies: { card: ['cvc'] } })
    expect(await post('{"Admin":true}')).equal(rejected('admin'))
    expect(await post('{"CARD":1}')).equal(rejected('card'))
    expect(await post('{"Other":1}')).equal('valid')

    await useSchema({ not: { required: ['role'], properties: { role: { enum: ['admin'] } } } })
    expect(await post('{"role":"user","Role":"admin"}')).equal(rejected('role'))

    const oneOf = ['Cat', 'Dog'].map((name) => ({ $ref: `#/components/schemas/${name}` }))
    const components = { schemas: { Cat: {}, Dog: { required: ['license'] } } }
    await useSchema({ oneOf, discriminator: { propertyName: 'kind' } }, { components })
    expect(await post('{"kind":"Cat"}')).equal('valid')
    expect(await post('{"kind":"Cat","Kind":"Dog"}')).equal(rejected('kind'))

    await useSchema({ anyOf: [{ required: ['id'] }, { required: ['ID'] }] })
    expect(await post('{"ID":1}')).equal('valid')
  })

  it('also checks the operation that a method override selects', async () => {
    const needsKey = { parameters: [{ in: 'query', name: 'key', required: true }] }
    await use(documentOf({ '/': { get: {}, put: needsKey } }))
    expect(await send('/', ['X-HTTP-Method-Override', 'DELETE'])).equal(noOperation)
    expect(await send('/?%5Fmethod=put')).equal('400 query parameter key is required')
    expect(await send('/?key=1', ['X-HTTP-Method', 'PUT', 'X_Method_Override', 'DELETE'])).equal('valid')
    expect(plugin.upstream.seen.at(-1)?.headers).not.have.property('x_method_override')
  })

  describe('paths', () => {
    it('rejects unknown paths and methods, and never matches a suffix', async () => {
      await use(documentOf({ '/pets': { get: {} } }))
      expect(await send('/pets')).equal('valid')
      expect(await send('/pets', [], { method: 'HEAD' })).equal('valid')
      expect(await send('/pets', [], { method: 'DELETE' })).equal(noOperation)
      for (const path of ['/', '/pets/', '/Pets', '/v1/pets', '/pets/1', '/pets;a', '/pets/../admin'])
        expect(await send(path), path).equal(noOperation)
    })

    // https://github.com/TykTechnologies/tyk/issues/8072
    it('prefers a literal segment to a template', async () => {
      const needsKey = { get: { parameters: [{ in: 'query', name: 'key', required: true }] } }
      await use(
        documentOf({ '/{id}': { get: {} }, '/mine': needsKey, '/$all': needsKey, '/größe': needsKey }),
      )
      expect(await send('/other')).equal('valid')
      for (const path of ['/mine', '/%6dine', '//mine', '/a/../mine', '/%24all', '/gr%C3%B6%C3%9Fe'])
        expect(await send(path), path).equal('400 query parameter key is required')
    })

    it('also checks the operation that a lenient service would route to', async () => {
      const needsKey = { get: { parameters: [{ in: 'query', name: 'key', required: true }] } }
      const strict = { '/{id}:cancel': needsKey, '/{id}/pay': needsKey, '/myPets': needsKey }
      await use(documentOf({ '/{id}': { get: {} }, ...strict }))
      for (const path of ['/7%3Acancel', '/7:Cancel', '/7%2Fpay', '/7%5c.%2fPAY', '/myPets;a', '/mypets'])
        expect(await send(path), path).equal('400 query parameter key is required')
      for (const path of ['/..%2Fadmin', '/..;', '/a%5C..;b%5Cadmin'])
        expect(await send(path), path).equal(noOperation)
      for (const path of ['/7%2Fpay?key=1', '/a%2Fb;c', '/a..%2F..b'])
        expect(await send(path), path).equal('valid')
    })

    // https://github.com/TykTechnologies/tyk/issues/8067
    it('accepts any of the templates that differ only in names', async () => {
      await use(
        documentOf({
          '/{id}': { get: { parameters: [inPath('id', integer)] } },
          '/{name}': { get: { parameters: [inPath('name', { enum: ['rex'] })] } },
        }),
      )
      expect([await send('/7'), await send('/rex')]).deep.equal(['valid', 'valid'])
      expect(await send('/tom')).equal('400 path parameter id must be an integer')
    })

    it('decodes after splitting, and captures parts of a segment', async () => {
      const parameters = [inPath('name', { enum: ['a/b', 'ä +'] }), inPath('type', { enum: ['tar.gz'] })]
      await use(documentOf({ '/files/{name}.{type}:get': { get: { parameters } } }))
      expect(await send('/files/a%2Fb.tar.gz:get')).equal('valid')
      expect(await send('/files/%C3%A4%20+.tar.gz:get')).equal('valid')
      expect(await send('/files/a%252Fb.tar.gz:get')).match(/^400 path parameter name/)
      expect(await send('/files/a/b.tar.gz:get')).equal(noOperation)
      expect(await send('/files/.tar:get')).equal(noOperation)
    })

    it('splits a segment at its last or its first separator', async () => {
      const use2 = (first: Json, second: Json, template = '/{a}.{b}', more: JsonObject = {}) =>
        use(
          documentOf({
            [template]: { get: { parameters: [inPath('a', first), { ...inPath('b', second), ...more }] } },
          }),
        )
      await use2({}, { enum: ['json', 'tar.gz'] })
      for (const path of ['/v1.2.json', '/a.tar.gz']) expect(await send(path), path).equal('valid')
      expect(await send('/a.json.exe')).match(/^400 path parameter b/)
      await use2(integer, {}, '/{a}-{b}')
      expect(await send('/12-hello-world')).equal('valid')
      expect(await send('/x-hello-world')).match(/^400 path parameter a/)
      for (const [style, value] of Object.entries({ matrix: ';b=x;b=y', label: '.x' })) {
        await use2({ ...integer, minimum: 100 }, {}, '/{a}{b}', { style })
        expect(await send(`/123${value}`), style).equal('valid')
        expect(await send(`/12${value}`), style).equal('400 path parameter a must be at least 100')
      }
    })

    it('fills in server variables before it reads the base path', async () => {
      const many = (name: string) => ({
        default: `${name}0`,
        enum: Array.from({ length: 40 }, (_, i) => name + i),
      })
      const variables = {
        basePath: { default: '/sell/v1' },
        root: { default: 'https://a.test/sell/v1' },
        id: { default: 'demo' },
        zone: many('z'),
        ...Object.fromEntries([...'abcdef'].map((name) => [name, { default: 'x' }])),
        env: many('e'),
      }
      const paths = { '/items/{id}': { get: { parameters: [inPath('id', integer)] } } }
      const matching = {
        'https://a.test{basePath}': '/sell/v1',
        'https://{id}.{env}.{zone}.test{basePath}': '/sell/v1',
        '/{basePath}': '/sell/v1',
        '{root}': '/sell/v1',
        'https://a.test/{id}/v1': '/7/v1',
        './bot{id}': '/bot12:ab',
        '/{a}/{b}/{c}/{d}/{e}/{f}': '/1/2/3/4/5/6',
      }
      for (const [url, base] of Object.entries(matching)) {
        const { config } = await use(documentOf(paths, { servers: [{ url, variables }] }), {
          include_base_path: true,
        })
        expect(await send(`${base}/items/1`), url).equal('valid')
        expect(await send(`${base}/items/a`), url).equal('400 path parameter id must be an integer')
        expect(await send('/items/1'), url).equal(noOperation)
        const warnings = await compile(config as never)
        expect(
          warnings.some(({ message }) => /only its default/.test(message)),
          url,
        ).equal(base === '/sell/v1')
      }
    })

    it("suggests include_service_path only if most paths begin with the service's path", async () => {
      const { config } = await use(
        documentOf({ '/api': { get: {} }, '/api/a': { get: {} }, '/users/a': { get: {} } }),
      )
      expect(await findRepeatedServicePath(config as never, ['/', '/ap', '/users', '/api/'])).equal('/api/')
    })

    it('gives a variable one value, and never turns the origin into a path segment', async () => {
      const variables = { h: { default: '' }, v: { default: 'v1' }, e: { default: 'a', enum: ['a', 'b'] } }
      const paths = {
        '/items': { get: { parameters: [{ in: 'query', name: 'k', required: true }] } },
        '/{id}': { get: {}, servers: [{ url: '/v1' }] },
      }
      const results = { '{h}/v2': '/x/v2/items?k=1', '/{e}/{e}': '/a/b/items?k=1', '/{v}': '/v1/items' }
      for (const [url, target] of Object.entries(results)) {
        await use(documentOf(paths, { servers: [{ url, variables }] }), { include_base_path: true })
        expect(await send(target), url).match(/^400/)
      }
    })

    it('matches the path that the service receives with include_service_path, and no other', async () => {
      const paths = { '/api/books': { get: {} }, '/authors': { get: {} } }
      const document = documentOf(paths, { servers: [{ url: 'https://a.test/v1' }] })
      const config = await route.complete(
        'oas-validation',
        configOf(document, { include_service_path: true }),
      )
      route
        .forward(plugin.gateway, {
          url: `${plugin.upstream.url}/api`,
          host: 'shop',
          path: '/shop',
          stripsPath: true,
        })
        .addPlugin('oas-validation', config)
      const statusOf = async (path: string) =>
        (await ask(plugin.gateway.port, path, { headers: ['Host', 'shop'] })).status
      expect(await Promise.all(['/shop/books', '/shop/authors', '/shop/api/books'].map(statusOf))).deep.equal(
        [200, 400, 400],
      )
      expect(await refusalOf(document, { include_service_path: true, include_base_path: true })).contain(
        'only one of',
      )
    })

    // https://github.com/Kong/go-apiops/issues/207
    it('lets an operation override the parameters of its path', async () => {
      const limit = (maximum: number) => ({ in: 'query', name: 'limit', schema: { ...integer, maximum } })
      const item = { parameters: [inPath('id', integer), limit(1)], get: { parameters: [limit(9)] } }
      await use(documentOf({ '/{id}': item }))
      expect(await send('/1?limit=9')).equal('valid')
      expect(await send('/1?limit=10')).equal('400 query parameter limit must be at most 9')
      expect(await send('/a')).equal('400 path parameter id must be an integer')
    })

    // https://github.com/pb33f/libopenapi-validator/issues/265
    it('matches a bare base path to the root', async () => {
      await use(payments, { include_base_path: true, custom_base_path: '/v1' })
      expect([await send('/v1'), await send('/v1/'), await send('/')]).deep.equal([
        'valid',
        'valid',
        noOperation,
      ])
    })

    it("matches the rest after strip_path, or the client's path below a base path", async () => {
      const url = `${plugin.upstream.url}/internal`
      const variables = { version: { default: 'v1', enum: ['v1', 'v2'] } }
      const document = documentOf(
        { '/pets': { get: {} } },
        { servers: [{ url: 'https://a.test/{version}/', variables }] },
      )
      const statusesWith = async (host: string, config: JsonObject) => {
        const complete = await route.complete('oas-validation', configOf(document, config))
        for (const path of ['/v1', '/v2', '/v3'])
          route
            .forward(plugin.gateway, { url, host, path, stripsPath: true })
            .addPlugin('oas-validation', complete)
        const answers = ['/v1/pets', '/v2/pets', '/v3/pets', '/v1/internal/pets'].map((path) =>
          ask(plugin.gateway.port, path, { headers: ['Host', host] }),
        )
        return (await Promise.all(answers)).map(({ status }) => status)
      }
      expect(await statusesWith('a', {})).deep.equal([200, 200, 200, 400])
      expect(await statusesWith('b', { include_base_path: true })).deep.equal([200, 200, 400, 400])
      expect(await statusesWith('c', { include_base_path: true, custom_base_path: '/v3' })).deep.equal([
        400, 400, 200, 400,
      ])
    })
  })

  describe('parameters', () => {
    const declare = (parameter: JsonObject, config?: JsonObject) =>
      use(documentOf({ '/': { get: { parameters: [{ in: 'query', name: 'a', ...parameter }] } } }), config)

    // https://github.com/Kong/openapi2kong/issues/22
    it('accepts any interpretation that fits, without a top-level type', async () => {
      await declare({
        schema: { oneOf: [{ ...integer, minimum: 5 }, { type: 'boolean' }, { enum: ['007'] }] },
      })
      for (const value of ['5', '1.0E7', 'true', '007'])
        expect(await send(`/?a=${value}`), value).equal('valid')
      for (const value of ['4', '5.5', 'yes', '', '1e999', '5000e-3'])
        expect(await send(`/?a=${value}`), value).match(/^400/)
    })

    it("accepts the booleans of Python's requests, and reports the type of an optional one", async () => {
      await declare({ schema: { anyOf: [{ type: 'boolean' }, { type: 'null' }] } })
      for (const value of ['True', 'False']) expect(await send(`/?a=${value}`), value).equal('valid')
      expect(await send('/?a=TRUE')).equal('400 query parameter a must be a boolean or null')
      await declare({ schema: { const: false } })
      expect([await send('/?a=False'), await send('/?a=True')].map((text) => text === 'valid')).deep.equal([
        true,
        false,
      ])
    })

    it('converts each item of a tuple by itself', async () => {
      const declareTuple = (...items: Json[]) => declare({ explode: false, schema: { type: 'array', items } })
      await declareTuple({ type: 'string' }, integer)
      expect(await send('/?a=12,3')).equal('valid')
      expect(await send('/?a=12,x')).match(/^400/)
      await declareTuple({ type: 'string' }, integer, { minimum: 5, maxLength: 1 })
      expect(await send('/?a=1,2,5')).equal('valid')
      for (const query of ['a=1,2,4', 'a=1,2,55']) expect(await send(`/?${query}`), query).match(/^400/)
    })

    it('ignores the members beside the $ref of a parameter or a body, and warns', async () => {
      const components = {
        parameters: { L: { in: 'query', name: 'limit', schema: integer }, Partial: { schema: integer } },
        requestBodies: { B: { content: { 'application/json': { schema: payment } } } },
      }
      const parameters = [
        { $ref: '#/components/parameters/L', required: true },
        { $ref: '#/components/parameters/Partial', in: 'query', name: 'page' },
      ]
      const requestBody = { $ref: '#/components/requestBodies/B', required: true }
      const { config } = await use(documentOf({ '/': { post: { parameters, requestBody } } }, { components }))
      expect(await post(undefined)).equal('valid')
      for (const query of ['limit=x', 'page=x'])
        expect(await send(`/?${query}`, [], { method: 'POST' })).match(/^400/)
      expect((await compile(config as never))[0]?.message).contain('"required" beside $ref in POST /')
    })

    it('applies a schema that specifies no type', async () => {
      await declare({ schema: { pattern: '^[a-z0-9]+$', minimum: 5 } })
      expect(await send('/?a=abc&a=5')).equal('valid')
      for (const query of ['a=ABC', 'a=4', 'a=abc&a=ABC'])
        expect(await send(`/?${query}`), query).match(/^400/)
    })

    it('applies an item schema that specifies no type', async () => {
      await declare({ schema: { type: 'array', uniqueItems: true, items: { maxLength: 2, minimum: 5 } } })
      expect(await send('/?a=ab&a=55')).equal('valid')
      for (const query of ['a=555', 'a=5&a=4']) expect(await send(`/?${query}`), query).match(/^400/)
    })

    it('keeps an encoded comma inside a string item', async () => {
      await declare({ explode: false, schema: { type: 'array', items: { type: 'string', maxLength: 2 } } })
      expect(await send('/?a=ab%2Ccd')).equal('400 query parameter a /0 must have at most 2 characters')
    })

    it('rejects a repeated value unless it is a list, however its name is written', async () => {
      await declare({ schema: integer })
      expect(await send('/?a=1&%61=2')).equal('400 query parameter a must not be repeated')
      await declare({ in: 'header', schema: integer })
      expect(await send('/', ['a', '1', 'A', '2'])).equal('400 header a must not be repeated')
      await declare({ in: 'cookie', schema: integer })
      expect(await send('/', ['Cookie', 'b=x; a=1'])).equal('valid')
      expect(await send('/', ['Cookie', 'a=1; a=x'])).match(/^400 cookie a/)
    })

    it('rejects an undeclared name that a service could read as a declared one', async () => {
      const names = { query: ['a', 'a[known]', 'b_c'], header: ['X-Count'], cookie: ['a'] }
      const parameters = Object.entries(names).flatMap(([at, all]) =>
        all.map((name) => ({ in: at, name, schema: integer })),
      )
      await use(documentOf({ '/': { get: { parameters } } }))
      const misspelled = /^400 .* must be spelled exactly as declared$/
      for (const query of ['a[]=x', 'a=1&a%5B$ne%5D=1', '[a]=x', 'A=x', 'b.c=x', 'z=1;a=x'])
        expect(await send(`/?${query}`), query).match(misspelled)
      for (const header of [
        ['X_Count', 'x'],
        ['Cookie', 'a =x'],
      ])
        expect(await send('/', header), `${header}`).match(misspelled)
      expect(await send('/?a=1&a[known]=1&ab=x&b-c=x', ['x-count', '1', 'X_Other', 'x'])).equal('valid')
    })

    // https://github.com/cdimascio/express-openapi-validator/issues/917
    it('splits a list before it decodes it', async () => {
      await declare({ explode: false, schema: { type: 'array', items: { enum: ['x,y', 'z'] } } })
      expect(await send('/?a=x%2Cy,z')).equal('valid')
      expect(await send('/?a=x,y,z')).match(/^400 query parameter a \/0 /)
    })

    it('accepts a list whose commas are all encoded', async () => {
      await declare({ explode: false, schema: { type: 'array', items: integer } })
      expect(await send(`/?${new URLSearchParams({ a: '1,2' })}`)).equal('valid')
      for (const value of ['1%2Cx', '1%2C2,3']) expect(await send(`/?a=${value}`), value).match(/^400/)
    })

    it('rejects bytes that are not UTF-8, and an empty value unless it is allowed', async () => {
      await declare({ schema: { type: 'string', minLength: 1 } })
      expect(await send('/?a=%ff')).equal('400 query parameter a must be valid UTF-8')
      expect(await send('/?a')).match(/^400/)
      await declare({ allowEmptyValue: true, schema: integer })
      expect(await send('/?a=')).equal('valid')
    })

    it('skips a list of objects and a hop-by-hop header, which no request could satisfy', async () => {
      await declare({ schema: { type: 'array', items: { type: 'object' } } })
      expect(await send('/?a=%7B%7D')).equal('valid')
      await declare({ in: 'header', name: 'Connection', required: true })
      expect(await send('/', ['Connection', 'close'])).equal('valid')
    })

    it('checks a JSON value', async () => {
      await declare({ content: { 'application/json': { schema: payment } } })
      expect(await send(`/?a=${encodeURIComponent('{"amount":1}')}`)).equal('valid')
      expect(await send(`/?a=${encodeURIComponent('{"amount":0}')}`)).equal(
        '400 query parameter a /amount must be at least 1',
      )
    })

    const encode = encodeURIComponent
    const styles: Record<string, [JsonObject, (items: string[]) => [string, string[]?]]> = {
      'an exploded form': [{}, (items) => [`/x?${items.map((item) => `a=${encode(item)}`).join('&')}`]],
      'a form': [{ explode: false }, (items) => [`/x?a=${items.map(encode)}`]],
      spaceDelimited: [{ style: 'spaceDelimited' }, (items) => [`/x?a=${items.map(encode).join('%20')}`]],
      pipeDelimited: [{ style: 'pipeDelimited' }, (items) => [`/x?a=${items.map(encode).join('%7C')}`]],
      'a path': [{ in: 'path' }, (items) => [`/${items.map(encode)}`]],
      'a header': [{ in: 'header' }, (items) => ['/x', ['A', items.join(', ').replace(/[ä]|,(?! )/g, '+')]]],
      'a cookie': [{ in: 'cookie', explode: false }, (items) => ['/x', ['Cookie', `a=${items.map(encode)}`]]],
    }
    for (const [name, [style, write]] of Object.entries(styles))
      it(`reads generated lists from ${name}`, async () => {
        const schema = { type: 'array', maxItems: 3, items: { type: 'string', maxLength: 2 } }
        await use(
          documentOf({ '/{a}': { get: { parameters: [{ in: 'query', name: 'a', schema, ...style }] } } }),
        )
        const item = fc.string({ unit: fc.constantFrom(...'a1ä,+%&/='), minLength: 1, maxLength: 3 })
        const property = fc.asyncProperty(fc.array(item, { minLength: 1, maxLength: 4 }), async (items) => {
          // A single item with a comma can also be read as a list.
          fc.pre(items.length > 1 || !items.join().includes(','))
          const isValid = items.length <= 3 && items.every(({ length }) => length <= 2)
          expect((await send(...write(items))) === 'valid').equal(isValid)
        })
        await fc.assert(property, { seed: 119, numRuns: 20 })
      })

    it('rejects undeclared names if configured, without echoing them', async () => {
      const parameters = [
        { in: 'query', name: 'filter', style: 'deepObject', schema: { type: 'object' } },
        { in: 'query', name: 'page', schema: { type: 'object', properties: { size: integer } } },
        { in: 'header', name: 'X-Known' },
      ]
      const components = { securitySchemes: { key: { type: 'apiKey', in: 'query', name: 'key' } } }
      const checks = { query_parameter_check: true, header_parameter_check: true }
      await use(documentOf({ '/': { get: { parameters } } }, { components }), checks)
      expect(await send('/?filter[a]=1&size=2&key=3', ['x-known', '1', 'Accept', '*/*'])).equal('valid')
      expect(await send('/?secret=1')).equal('400 query parameters must be declared in the operation')
      expect(await send('/', ['X-Secret', '1'])).equal('400 headers must be declared in the operation')
    })

    it('skips the parts that are turned off', async () => {
      const parameters = ['path', 'query', 'header'].map((at) => ({ ...inPath('a', integer), in: at }))
      const document = documentOf({ '/{a}': { post: { parameters, requestBody: bodyOf(payment) } } })
      const config: Record<string, boolean> = {}
      for (const [part, label] of Object.entries({
        uri_params: 'path',
        query_params: 'query',
        header_params: 'header',
        body: 'body',
      })) {
        await use(document, config)
        expect(await send('/x', [], { method: 'POST' })).match(new RegExp(`^400 ${label}`))
        config[`validate_request_${part}`] = false
      }
      await use(document, config)
      expect(await send('/x', [], { method: 'POST' })).equal('valid')
    })
  })

  describe('bodies', () => {
    beforeEach(() => use(payments))

    it('forwards a valid body byte for byte, and reports the rule that an invalid body breaks', async () => {
      expect(await post(' {"amount" : 1.0,\r\n"\\u00e4":"ä", "id": 12345678901234567890}\n')).equal('valid')
      expect(await post(['{"amou', 'nt":1}'])).equal('valid')
      expect(await post('{"amount":1,"items":[1,"secret"]}')).equal('400 body /items/1 must be an integer')
      for (const body of [undefined, '', []]) expect(await post(body)).equal('400 body is required')
    })

    it('applies const in OpenAPI 3.0, which generators write although that version lacks it', async () => {
      await use(documentOf({ '/': { post: { requestBody: bodyOf({ const: 1 }) } } }))
      expect([await post('1'), await post('2')]).deep.equal(['valid', '400 body must be the allowed value'])
    })

    it('reports the violated rule only with verbose_response', async () => {
      const handleWith = async (config: JsonObject) => {
        await use(payments, { structured_errors: true, ...config })
        return JSON.parse((await plugin.send('/', jsonType, { method: 'POST', body: '{"amount":0}' })).body)
      }
      expect(await handleWith({ verbose_response: false })).deep.equal({
        message: "request param doesn't conform to schema",
      })
      expect((await handleWith({})).errors).deep.equal([
        { instanceLocation: '/amount', error: 'must be at least 1' },
      ])
    })

    // https://github.com/apache/apisix/issues/6625
    it('rejects JSON that parsers read differently', async () => {
      for (const body of [
        '{"amount":0,"amount":1}',
        '{"\\u0061mount":0,"amount":1}',
        '{"amount":1,"a":[{"b":1,"b":1}]}',
      ])
        expect(await post(body), body).equal('400 body must not repeat a key')
      expect(await post('{"amount":1e999}')).equal('400 body must not have a number beyond 1.8e308')
      expect(await post('{"amount":1,"a":"b:c","d\\":":1}')).equal('valid')
      expect(await post(Buffer.from('{"amount":1,"a":"\xff"}', 'latin1'))).equal(
        '400 body must be valid UTF-8',
      )
      for (const body of ['\ufeff{"amount":1}', '{"amount":1}{}', '{"amount":1,}'])
        expect(await post(body), body).equal('400 body must be valid JSON')
      expect(await post(gzipSync('{"amount":1}'), [...jsonType, 'Content-Encoding', 'gzip'])).equal(
        '400 body must not be compressed',
      )
    })

    // https://github.com/wso2/product-apim/issues/7947
    it('checks JSON whatever the case and the parameters of its type', async () => {
      for (const type of [
        'application/json; charset=UTF-8',
        'Application/JSON;v="a;b";charset="utf-8"',
        'application/json;',
      ]) {
        expect(await post('{"amount":1}', ['Content-Type', type]), type).equal('valid')
        expect(await post('{}', ['Content-Type', type]), type).equal(
          '400 body must have the property "amount"',
        )
      }
    })

    // https://github.com/apache/apisix/issues/13691
    it('rejects a missing, undeclared, ambiguous or repeated type', async () => {
      const types = [
        'text/plain',
        'application/json, text/plain',
        'application/json; charset=utf-16',
        'application/json;charset=utf-8;charset=utf-7',
      ]
      for (const headers of [[], [...jsonType, ...jsonType], ...types.map((type) => ['Content-Type', type])])
        expect(await post('{"amount":1}', headers), `${headers}`).match(/^400 Content-Type must/)
    })

    it('rejects a body for an operation without one, but not an empty chunked one', async () => {
      expect(await send('/', jsonType, { body: '{}' })).equal('400 body is not allowed')
      expect(await send('/', jsonType, { body: ['{}'] })).equal('400 body is not allowed')
      expect(await send('/', [], { body: [] })).equal('valid')
    })

    it('checks +json, and JSON within a media type range', async () => {
      for (const range of ['application/merge-patch+json', 'application/*+json', 'application/*', '*/*']) {
        await use(documentOf({ '/': { post: { requestBody: bodyOf(payment, range) } } }))
        expect(await post('{}', ['Content-Type', 'application/merge-patch+json']), range).match(
          /^400 body must have/,
        )
      }
    })

    it('checks text/json, but not a file that happens to be JSON', async () => {
      const content = {
        'text/json': { schema: payment },
        '*/*': { schema: { type: 'string', format: 'binary' } },
      }
      await use(documentOf({ '/': { post: { requestBody: { content } } } }))
      expect(await post('{}', ['Content-Type', 'text/json'])).match(/^400 body must have/)
      expect(await post('{}')).equal('valid')
    })

    it('recognizes a file behind $ref', async () => {
      const schemas = {
        A: { $ref: '#/components/schemas/B' },
        B: { allOf: [{ type: 'string', format: 'binary' }] },
      }
      const requestBody = bodyOf({ $ref: '#/components/schemas/A' }, '*/*')
      await use(documentOf({ '/': { post: { requestBody } } }, { components: { schemas } }))
      expect(await post('{}')).equal('valid')
    })

    it('requires no body for GET in OpenAPI 3.0', async () => {
      const operation = { requestBody: bodyOf(payment) }
      const paths = { '/': { get: operation, delete: operation } }
      await use(documentOf(paths))
      expect([await send('/'), await send('/', [], { method: 'DELETE' })]).deep.equal([
        'valid',
        '400 body is required',
      ])
      expect(await send('/', jsonType, { body: '{}' })).match(/^400 body must have/)
      await use(documentOf(paths, { openapi: '3.1.0' }))
      expect(await send('/')).equal('400 body is required')
    })

    it('chooses among the variants of a media type by their parameters', async () => {
      const useVariants = (variants: Record<string, string | undefined>) => {
        const content = Object.entries(variants).map(([parameters, name]) => [
          `application/json${parameters}`,
          name ? { schema: { required: [name] } } : {},
        ])
        return use(documentOf({ '/': { post: { requestBody: { content: Object.fromEntries(content) } } } }))
      }
      const postAs = (parameters: string) =>
        post('{"name":1}', ['Content-Type', `application/json${parameters}`])
      await useVariants({ '; version=1': 'name', '; version=2': 'first' })
      for (const sent of ['', ';Version="1"', ';charset=utf-8;version=1'])
        expect(await postAs(sent), sent).equal('valid')
      expect(await postAs(';version=2')).equal('400 body must have the property "first"')
      expect(await postAs(';version=2;version=1')).match(/^400 Content-Type must/)
      expect(await postAs(';version=3')).equal(
        '400 Content-Type must be application/json; version=1 or application/json; version=2',
      )
      await useVariants({ ';version=1': 'first', ';version=2': undefined })
      expect(await postAs('')).match(/^400 body must have/)
      await useVariants({ '': 'first', ';charset=utf-8;version=2': 'name' })
      expect(await postAs(';version=2')).equal('valid')
      const content = { 'application/json;version=1': {}, 'application/json;version=2': {}, '*/*': {} }
      await use(documentOf({ '/': { post: { requestBody: { content } } } }))
      expect(await postAs(';version=3')).equal('valid')

      const { config } = await useVariants({ '': 'first', '; charset=utf-8': undefined })
      for (const sent of ['', ';a=b']) expect(await postAs(sent), sent).match(/^400 body must have/)
      expect(await postAs(';charset=utf-8')).equal('valid')
      expect((await compile(config as never))[0]?.message).contain(
        'application/json; charset=utf-8 body of POST /',
      )

      await useVariants({ '; version=1': 'name' })
      expect(await postAs(';version=3')).equal('valid')
    })

    it('streams an upload that no JSON schema applies to', async () => {
      const url = plugin.upstream.url
      const config = configOf(documentOf({ '/': { post: { requestBody: bodyOf({}, 'image/png') } } }))
      route
        .forward(plugin.gateway, { url, host: 'upload', streamsBodies: true })
        .addPlugin('oas-validation', await route.complete('oas-validation', config))
      const before = plugin.upstream.requests
      const headers = ['Host', 'upload', 'Content-Type', 'image/png']
      const upload = begin(plugin.gateway.port, '/', {
        method: 'POST',
        headers,
        body: ['first'],
        isOpen: true,
      })
      await until(() => plugin.upstream.requests > before)
      upload.body.end('last')
      expect((await upload.answer).status).equal(200)
      expect(plugin.upstream.seen.at(-1)?.body).equal('firstlast')
    })

    const nested = (levels: number) => `{"amount":1,"a":${'['.repeat(levels - 1)}${']'.repeat(levels - 1)}}`
    const wide = (values: number) => `{"amount":1,"a":[${Array(values - 3).fill(0)}]}`

    it('returns 413 beyond its limits, and reports the setting', async () => {
      await use(payments, { verbose_response: false })
      expect([await post(nested(64)), await post(wide(200_000))]).deep.equal(['valid', 'valid'])
      expect(await post(nested(65))).equal('413 body must not be nested more than 64 levels deep')
      expect(await post(wide(200_001))).match(/^413 .* 200000 values .*proxy\.validation_budget/)
    })

    it('returns 413 for a recursive union, and suggests a discriminator @slow', async () => {
      const branch = (type: string) => ({
        properties: { a: { $ref: '#/components/schemas/T' }, z: { type } },
      })
      const components = { schemas: { T: { oneOf: [branch('string'), branch('integer')] } } }
      await use(
        documentOf(
          { '/': { post: { requestBody: bodyOf({ $ref: '#/components/schemas/T' }) } } },
          { components },
        ),
      )
      expect(await post(`${'{"z":1,"a":'.repeat(40)}{"z":1}${'}'.repeat(40)}`)).match(
        /^413 .*discriminator.*proxy\.validation_budget/,
      )
    })

    it('forwards everything in notify-only mode', async () => {
      await use(payments, { notify_only_request_validation_failure: true })
      for (const body of ['{}', '{', nested(65)]) expect(await post(body)).equal('valid')
      expect(await send('/unknown')).equal('valid')
    })

    it('forwards a body that is too large to buffer only in notify-only mode @slow', async () => {
      const chunks = [`{"a":"${'x'.repeat(8 * 2 ** 20)}`, '"}']
      expect(await post(chunks)).match(/^413/)
      await use(payments, { notify_only_request_validation_failure: true })
      expect([await post(chunks), await post(chunks.join(''))]).deep.equal(['valid', 'valid'])
    })
  })

  describe('combined with other plugins', () => {
    const besides = async (name: string, config: JsonObject, test: () => Promise<void>) => {
      const row = await plugin.setup.add(name, config)
      await test().finally(() => plugin.setup.remove('plugins', row))
    }

    it('runs after authentication, and counts a hidden credential as present', async () => {
      const required = (name: string) => ({ in: 'header', name, required: true })
      await use(documentOf({ '/': { get: { parameters: [required('apikey'), required('X-Tenant')] } } }))
      route.addKeyHolder(plugin.gateway, 'ann', 'k')
      await besides('key-auth', { hide_credentials: true }, async () => {
        expect(await send('/unknown')).match(/^401/)
        expect(await send('/', ['apikey', 'k', 'X-Tenant', '1'])).equal('valid')
        expect(await send('/?apikey=k', ['X-Tenant', '1'])).equal('400 header apikey is required')
        for (const names of ['close, x-tenant', 'close, x-tenant\xa0'])
          expect(await send('/', ['apikey', 'k', 'X-Tenant', '1', 'Connection', names])).equal(
            '400 header X-Tenant is required',
          )
        await use(documentOf({ '/': { get: { parameters: [{ ...required('a'), in: 'cookie' }] } } }))
        expect(await send('/', ['apikey', 'k', 'Cookie', 'a=1', 'Connection', 'close, cookie'])).equal(
          '400 cookie a is required',
        )
      })
    })

    const asking = (method: string) => ['Origin', 'https://a.test', 'Access-Control-Request-Method', method]

    it('passes a preflight without a body for an operation', async () => {
      await use(payments)
      const options = (headers: string[], path = '/', request: RawRequest = {}) =>
        send(path, headers, { method: 'OPTIONS', ...request })
      const headers = asking('POST')
      for (const path of ['/', '/?_methods=a&q=%26_method'])
        expect(await options(headers, path)).equal('valid')
      for (const path of ['/other', '/?a=1&%5Fmethod=POST'])
        expect(await options(headers, path)).equal(noOperation)
      expect(await options(headers, '/', { body: '{}' })).equal(noOperation)
      expect(await send('/', headers, { method: 'DELETE' })).equal(noOperation)
      for (const others of [
        asking('PUT'),
        headers.slice(2),
        [...headers, ...asking('GET')],
        [...headers, 'X-HTTP-Method-Override', 'POST'],
      ])
        expect(await options(others), `${others}`).equal(noOperation)
    })

    it('checks a preflight that another plugin turns into a POST', async () => {
      await use(payments)
      await besides('request-transformer', { http_method: 'POST' }, async () => {
        expect(await send('/', asking('POST'), { method: 'OPTIONS' })).equal(noOperation)
      })
    })

    it('passes any preflight that cors leaves to the service', async () => {
      await use(payments)
      const headers = asking('PUT')
      await besides('cors', { preflight_continue: true }, async () => {
        expect(await send('/', headers, { method: 'OPTIONS' })).equal('valid')
        expect(await send('/', headers, { method: 'OPTIONS', body: '{}' })).equal(noOperation)
        expect(await send('/', [], { method: 'OPTIONS' })).equal(noOperation)
      })
    })
  })

  describe('documents', () => {
    const json = JSON.stringify(payments, null, 2)
    const yaml = stringify(payments)
    const anchored = [
      'openapi: 3.0',
      'x-base: &base {type: object, required: [amount]}',
      'x-amount: &amount {type: integer, minimum: 1, maximum: .inf}',
      'paths: {/: {post: {requestBody: {content: {application/json: {schema: {<<: *base, properties: {amount: *amount}}}}}}}}',
    ].join('\n')
    const saved = {
      'JSON with a byte order mark and CRLF': `\ufeff${json.replaceAll('\n', '\r\n')}`,
      'URL-encoded JSON': encodeURIComponent(json),
      'YAML with a byte order mark and CRLF @slow': `\ufeff${yaml.replaceAll('\n', '\r\n')}`,
      'YAML with CR alone @slow': yaml.replaceAll('\n', '\r'),
      'form-encoded YAML @slow': new URLSearchParams({ a: yaml }).toString().slice(2),
      'YAML with anchors': anchored,
      'YAML in flow style, with a final separator @slow': `${stringify(payments, { collectionStyle: 'flow' })}---\n`,
    }
    for (const [name, text] of Object.entries(saved))
      it(`reads ${name}`, async () => {
        expect((await use(text)).config).include({ api_spec: text })
        expect([await post('{"amount":1}'), await post('{"amount":0}')]).deep.equal([
          'valid',
          '400 body /amount must be at least 1',
        ])
      })

    it('does not decode a plain document', async () => {
      const parameters = [{ in: 'query', name: 'a', schema: { enum: ['%41+'] } }]
      await use(documentOf({ '/': { get: { parameters } } }), { api_spec_encoded: true })
      expect(await send('/?a=%2541%2B')).equal('valid')
    })

    const withBody = (schema: Json) => documentOf({ '/a': { post: { requestBody: bodyOf(schema) } } })
    const bomb = Array.from({ length: 30 }, (_, i) => `a${i + 1}: &a${i + 1} [*a${i}, *a${i}]`)
    const unusable: Record<string, [Json, string]> = {
      'Swagger 2.0': [{ swagger: '2.0' }, 'convert it to OpenAPI 3'],
      'another version': [{ ...payments, openapi: '3.2.0' }, 'must be 3.0.x or 3.1.x'],
      'an object as the version': [{ openapi: { toString: 1 } }, 'must be 3.0.x or 3.1.x'],
      'a trailing comma': ['{\n"openapi": "3.0.0",\n}', 'invalid JSON at line 3 column 1'],
      'no operation': [documentOf({}), 'no operations'],
      'too much JSON': [{ ...payments, x: 'x'.repeat(2 ** 21) }, 'larger than 2 MiB'],
      'too much YAML': [`${yaml}#${'x'.repeat(2 ** 19)}`, 'larger than 512 KiB'],
      'UTF-16 that was read as UTF-8': [Buffer.from(`\ufeff${yaml}`, 'utf16le').toString(), 'is in UTF-16'],
      'a file name @slow': ['openapi.yaml', 'not its file name'],
      'several YAML documents @slow': [`${yaml}---\n${yaml}`, 'several documents'],
      'tabs in YAML @slow': ['openapi: 3.0.0\npaths:\n\t/: {}', 'invalid YAML at line 3'],
      'multiplying aliases @slow': [['a0: &a0 1', ...bomb].join('\n'), 'cannot be converted'],
      'a circular alias @slow': ['a: &a [*a]', 'cannot be converted'],
      'a remote reference': [withBody({ $ref: 'file:///etc/passwd' }), 'application~1json/schema: $ref'],
      'a broken reference': [
        documentOf({ '/': { get: { parameters: [{ $ref: '#/a' }] } } }),
        'points to nothing',
      ],
      'a circular reference': [documentOf({ '/': { $ref: '#/paths/~1' } }), '$ref is circular'],
      // https://github.com/pb33f/libopenapi-validator/issues/292
      lookahead: [withBody({ pattern: '(?=a)' }), 'schema/pattern'],
      'a flag of the wrong type': [
        documentOf({ '/': { get: { parameters: [{ in: 'query', name: 'a', required: 'yes' }] } } }),
        'parameters/0: required must be',
      ],
    }
    for (const [name, [document, cause]] of Object.entries(unusable))
      it(`reports the cause for ${name}`, async () => {
        expect(await refusalOf(document)).contain(cause)
      })

    it('rejects response validation, and an encoded document that is declared as plain', async () => {
      expect(await refusalOf(payments, { validate_response_body: true })).contain(
        'responses cannot be validated',
      )
      expect(await refusalOf(encodeURIComponent(json), { api_spec_encoded: false })).contain(
        'set api_spec_encoded',
      )
    })

    it('inspects only what a request can reach', async () => {
      const broken = bodyOf({ $ref: 'other.yaml' })
      expect(await refusalOf(documentOf({ '/': { get: { responses: { 200: broken } } } }))).equal('none')
      expect(await refusalOf(withBody({ $ref: 'other.yaml' }), { validate_request_body: false })).equal(
        'none',
      )
    })

    it('warns about the parts that it does not check', async () => {
      const parameters = [
        {
          in: 'query',
          name: 'filter',
          required: true,
          schema: { allOf: [{ $ref: '#/components/schemas/F' }] },
        },
        { ...inPath('id', integer), style: 'matrix' },
      ]
      const post = { parameters, requestBody: bodyOf({}, 'application/xml') }
      const { config } = await use(
        documentOf({ '/{id}': { post } }, { components: { schemas: { F: { type: 'object' } } } }),
      )
      expect((await compile(config as never)).map(({ message }) => message)).deep.equal([
        'these parts are not checked: query parameter filter of POST /{id}; path parameter id of POST /{id}; application/xml body of POST /{id}',
      ])
      expect(
        await send('/;id=1', ['Content-Type', 'application/xml'], { method: 'POST', body: '<a/>' }),
      ).equal('valid')
    })

    it('skips the patterns that it cannot run only if asked to, and lists them', async () => {
      const properties = { price: { pattern: '^(?!^[-+.]*$)\\d*$', maxLength: 3 }, id: { pattern: '^\\d$' } }
      const document = documentOf({ '/': { post: { requestBody: bodyOf({ properties }) } } })
      expect(await refusalOf(document)).contain('set skip_unsupported_patterns')
      const { config } = await use(document, { skip_unsupported_patterns: true })
      expect((await compile(config as never)).map(({ message }) => message)).deep.equal([
        'these patterns are not checked: #/paths/~1/post/requestBody/content/application~1json/schema/properties/price/pattern',
      ])
      expect(await post('{"price":"x"}')).equal('valid')
      for (const body of ['{"price":"1234"}', '{"id":"x"}']) expect(await post(body), body).match(/^400/)
    })

    it('stops compiling for a write if memory runs out, and starts over later', async () => {
      // The result for a document that was already written would be cached.
      const config = {
        ...(await route.complete('oas-validation', configOf(payments))),
        api_spec: `${json} `,
      } as never
      const full = { reservableBytes: 2 ** 30, reserve: () => undefined }
      expect(await compile(config, full).catch(String)).contain('more than is free now')
      expect(await compile(config)).deep.equal([])
    })

    it('returns 503 for a stored document that it cannot run, except in notify-only mode', async () => {
      const complete = await route.complete('oas-validation', configOf(payments))
      for (const onlyNotifies of [false, true]) {
        const host = `stored-${onlyNotifies}`
        const config = { ...complete, api_spec: '{', notify_only_request_validation_failure: onlyNotifies }
        route.forward(plugin.gateway, { url: plugin.upstream.url, host }).addPlugin('oas-validation', config)
        expect((await ask(plugin.gateway.port, '/', { headers: ['Host', host] })).status).equal(
          onlyNotifies ? 200 : 503,
        )
      }
    })
  })
})
