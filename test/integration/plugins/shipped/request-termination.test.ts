import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { ModelSetup, route } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'

describe('request-termination', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let setup: ModelSetup

  beforeEach(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway().start()
    setup = new ModelSetup(route, gateway, upstream)
  })

  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  const add = (config: JsonObject) => setup.add('request-termination', config)
  const get = (target = '/', ...headers: string[]) =>
    ask(gateway.port, target, { headers: ['Host', 'test', ...headers] })

  const json = 'application/json; charset=utf-8'
  const plain = 'text/plain; charset=utf-8'
  const cases: [config: JsonObject, status: number, type: string | undefined, body: string | RegExp][] = [
    [{}, 503, json, '{"message":"Service unavailable"}'],
    [{ status_code: 418, message: 'no "tea"' }, 418, json, '{"message":"no \\"tea\\""}'],
    [{ status_code: 200, content_type: 'text/x', body: 'hello' }, 200, 'text/x', 'hello'],
    [{ status_code: 200, body: '<p>' }, 200, undefined, '<p>'],
    [{ status_code: 404 }, 404, json, '{"message":"Not found"}'],
    [{ status_code: 200 }, 200, undefined, ''],
    [{ status_code: 204, message: 'x' }, 204, undefined, ''],
    [{ status_code: 400 }, 400, plain, /^Bad request\nrequest_id: [0-9a-f]{32}\n$/],
    [{ status_code: 414 }, 414, plain, /^URI too long\n/],
    [{ status_code: 302 }, 302, 'text/html', /<h1>302 Found</],
    [{ status_code: 403 }, 403, 'text/html; charset=UTF-8', /<h1>403 Forbidden</],
    [{ status_code: 418 }, 418, undefined, ''],
    [{ status_code: 200, content_type: 'text/html', body: 'ü' }, 200, 'text/html; charset=UTF-8', /^[^u]+$/],
  ]
  for (const [config, status, type, body] of cases)
    it(`responds with ${status} to ${JSON.stringify(config)}`, async () => {
      await add(config)
      const response = await get('/', 'Accept', 'text/plain')
      expect([response.status, response.headers['content-type']]).deep.equal([status, type])
      if (typeof body === 'string') expect(response.body).equal(body)
      else expect(response.body).match(body)
      expect(upstream.requests).equal(0)
    })

  it('responds only to requests with the trigger, a header or a query parameter', async () => {
    await add({ trigger: 'x-stop' })
    const answers = [
      await get(),
      await get('/', 'X-Stop', ''),
      await get('/?x-stop'),
      await get('/?x-stop=1'),
    ]
    expect(answers.map(({ status }) => status)).deep.equal([200, 503, 503, 503])
  })

  it('keeps the digits of a long number with echo', async () => {
    await add({ echo: true })
    const [headers, body] = [
      ['Host', 'test', 'Content-Type', 'application/json'],
      '{"id":1234567890123456789}',
    ]
    expect((await ask(gateway.port, '/', { method: 'POST', headers, body })).body).contain(`"body":${body}`)
  })

  it('shows the request and its route with echo', async () => {
    await add({ echo: true, status_code: 404 })
    const headers = ['Host', 'test', 'Content-Type', 'application/x-www-form-urlencoded']
    const response = await ask(gateway.port, '/a?b=1&b=2', { method: 'POST', headers, body: 'x=1' })
    const { message, request, matched_route, matched_service } = JSON.parse(response.body)
    expect([response.status, message]).deep.equal([404, 'Not found'])
    expect(request).deep.include({
      scheme: 'http',
      host: 'test',
      port: gateway.port,
      method: 'POST',
      path: '/a',
      query: { b: ['1', '2'] },
      body: { x: '1' },
      raw_body: 'x=1',
      uri_captures: { named: {}, unnamed: [] },
    })
    expect([matched_route.hosts, matched_route.service]).deep.equal([['test'], { id: matched_service.id }])
  })

  it('lets authentication and limits run first', async () => {
    await add({ status_code: 200 })
    await setup.add('key-auth')
    await setup.add('rate-limiting', { year: 1 })
    setup.addKey(setup.addConsumer('bob'), 'bob')
    const answers = [await get(), await get('/', 'apikey', 'bob'), await get('/', 'apikey', 'bob')]
    expect(answers.map(({ status }) => status)).deep.equal([401, 200, 429])
  })

  const faults: [config: JsonObject, text: string][] = [
    [{ message: 'a', body: 'b' }, 'message cannot be used with content_type or body'],
    [{ content_type: 'a/b' }, 'content_type requires a body'],
    [{ echo: true, body: 'x' }, 'echo cannot be used with content_type and body'],
    [{ status_code: 101 }, 'a response requires a status_code of 200 or higher'],
  ]
  for (const [config, text] of faults)
    it(`rejects ${JSON.stringify(config)}`, async () => {
      expect(await add(config).catch(String)).contain(text)
    })
})
