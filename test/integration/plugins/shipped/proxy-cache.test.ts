import type { ServerResponse } from 'node:http'
import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { requestToExplain } from '../../../../src/reports/request-explanation.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { signedToken } from '../../../support/plugins/token.ts'
import { connectHttp2, requestHttp2 } from '../../../support/proxy/http2-client.ts'
import { ask, begin, exchange, type RawRequest } from '../../../support/proxy/raw-http.ts'
import { nextEvent } from '../../../support/wait.ts'

/** Authenticates callers that have no consumer, as ldap-auth does. */
const directory = definePlugin({
  name: 'directory',
  priority: 1200,
  phases: {
    access(request) {
      request.credential = { id: request.headers.get('Proxy-Authorization') as string }
      return undefined
    },
  },
})

describe('proxy-cache', () => {
  let plugin: RoutePlugin
  let clock: ManualClock

  beforeEach(async () => {
    clock = new ManualClock()
    clock.advance(1_800_000_000_000)
    plugin = await RoutePlugin.start('proxy-cache', {
      pluginClock: clock,
      plugins: [directory],
      responseCache: undefined,
    })
    answer()
  })
  afterEach(() => plugin?.stop())

  const configure = (config: JsonObject = {}) => plugin.configure({ strategy: 'memory', ...config })
  /** Each response has another body. */
  const answer = (headers: Record<string, string | string[]> = {}, status = 200) => {
    plugin.upstream.answer = (request, response) => {
      request.resume()
      const type = { 'Content-Type': 'application/json' }
      response.writeHead(status, { ...type, ...headers }).end(`{"n":${plugin.upstream.requests}}`)
    }
  }
  const statusOf = async (target = '/', headers: readonly string[] = [], request: RawRequest = {}) => {
    const response = await plugin.send(target, headers, request)
    return response.headers['x-cache-status']
  }
  const dateIn = (seconds: number) => new Date(clock.now() + seconds * 1000).toUTCString()
  const post = (body: string): RawRequest => ({ method: 'POST', body })

  it('stores text without a charset, and gives it one each time', async () => {
    await configure()
    answer({ 'Content-Type': 'text/plain' })
    const responses = [await plugin.send('/'), await plugin.send('/')]
    expect(responses.map(({ headers }) => [headers['x-cache-status'], headers['content-type']])).deep.equal([
      ['Miss', 'text/plain; charset=UTF-8'],
      ['Hit', 'text/plain; charset=UTF-8'],
    ])
  })

  it('keeps a response although that of an earlier request arrives after it', async () => {
    await configure()
    const slow = Promise.withResolvers<ServerResponse>()
    plugin.upstream.answer = (_, response) => slow.resolve(response)
    const earlier = plugin.send('/')
    const late = await slow.promise
    clock.advance(1000)
    answer()
    const { body } = await plugin.send('/')
    late.writeHead(200, { 'Content-Type': 'application/json' }).end('"outdated"')
    expect((await earlier).body).equal('"outdated"')
    const hit = await plugin.send('/')
    expect([hit.headers['x-cache-status'], hit.body]).deep.equal(['Hit', body])
  })

  it('serves a public response from the cache, without the cookie of the first client', async () => {
    await configure()
    answer({ 'X-A': ['1', '2'], 'Set-Cookie': 'session=1', 'Cache-Control': 'public' })
    const first = await plugin.send('/')
    clock.advance(2500)
    const second = await plugin.send('/')
    expect(first.headers).include({ 'x-cache-status': 'Miss' }).not.have.property('age')
    expect(first.headers['set-cookie']).deep.equal(['session=1'])
    expect(second.headers).include({
      'x-cache-status': 'Hit',
      age: '2',
      'content-type': 'application/json',
      'x-a': '1, 2',
      'x-cache-key': first.headers['x-cache-key'],
    })
    expect(second.headers).not.have.property('set-cookie')
    expect([second.status, second.body, plugin.upstream.requests]).deep.equal([200, first.body, 1])
  })

  it('keeps bytes and their encoding', async () => {
    await configure()
    const body = gzipSync('{"a":"ä"}')
    plugin.upstream.answer = (_, response) =>
      response.writeHead(200, { 'Content-Type': 'application/json', 'Content-Encoding': 'gzip' }).end(body)
    for (const status of ['Miss', 'Hit']) {
      const reply = await exchange(
        plugin.gateway.port,
        'GET / HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n',
      )
      expect(reply)
        .include(`X-Cache-Status: ${status}`)
        .match(/content-encoding: gzip/i)
      expect(reply).include(body.toString('latin1'))
    }
  })

  it('serves the cached length for a HEAD request', async () => {
    await configure()
    answer({ 'Content-Length': '7' })
    for (const status of ['Miss', 'Hit']) {
      const { headers } = await plugin.send('/', [], { method: 'HEAD' })
      expect(headers).include({ 'x-cache-status': status, 'content-length': '7' })
    }
  })

  it('accepts any dictionary name', async () => {
    await configure({ memory: { dictionary_name: 'my_cache' } })
    expect([await statusOf(), await statusOf()]).deep.equal(['Miss', 'Hit'])
  })

  it('shows hidden headers to a request with Kong-Debug', async () => {
    await configure({ response_headers: { 'X-Cache-Status': false } })
    expect([await statusOf(), await statusOf('/', ['Kong-Debug', '1'])]).deep.equal([undefined, 'Hit'])
  })

  for (const [rule, type, status] of [
    ['*/json', 'application/json', 'Miss'],
    ['*/json', 'application/xml', 'Bypass'],
    ['a/b; x=1; y=2', 'a/b;y="2";x=1', 'Miss'],
  ] as const)
    it(`reports ${status} for ${type} if content_type has ${rule}`, async () => {
      await configure({ content_type: [rule] })
      answer({ 'Content-Type': type })
      expect(await statusOf()).equal(status)
    })

  for (const [storage_ttl, status] of [
    [null, 'Miss'],
    [60, 'Refresh'],
  ] as const)
    it(`reports ${status} after cache_ttl if storage_ttl is ${storage_ttl}`, async () => {
      await configure({ cache_ttl: 10, storage_ttl })
      const statuses = []
      for (const seconds of [0, 9, 1, 9]) {
        clock.advance(seconds * 1000)
        statuses.push(await statusOf())
      }
      expect(statuses).deep.equal(['Miss', 'Hit', status, 'Hit'])
    })

  const separate: [
    what: string,
    config: JsonObject,
    one: Parameters<typeof statusOf>,
    other: Parameters<typeof statusOf>,
  ][] = [
    ['methods', {}, ['/'], ['/', [], { method: 'HEAD' }]],
    ['parameters', {}, ['/?a=1'], ['/?a=2']],
    ['configured headers', { vary_headers: ['x-v'] }, ['/'], ['/', ['X-V', '1']]],
    ['callers', {}, ['/', ['Authorization', 'Bearer a']], ['/', ['Authorization', 'Bearer b']]],
    ['bodies', { request_method: ['POST'] }, ['/', [], post('a')], ['/', [], post('b')]],
    ['encodings', {}, ['/', ['Accept-Encoding', 'gzip']], ['/']],
    ['accepted types', {}, ['/', ['Accept', 'text/plain']], ['/', ['Accept', 'application/json']]],
    ['cookies', {}, ['/', ['Cookie', 'sid=ann']], ['/', ['Cookie', 'sid=ben']]],
    [
      'cookies beside those of analytics',
      {},
      ['/', ['Cookie', '_ga=1; _gateway_session=ann']],
      ['/', ['Cookie', '_ga=1; _gateway_session=ben']],
    ],
    ['keys that the service checks', {}, ['/', ['X-Api-Key', 'ann']], ['/', ['X-Api-Key', 'ben']]],
    [
      'keys in other parameters than configured',
      { vary_query_params: ['a'] },
      ['/?api_key=1'],
      ['/?api_key=2'],
    ],
    ['parameters, if the configured list is empty,', { vary_query_params: [] }, ['/?a=1'], ['/?a=2']],
    ['letter cases in the query', { ignore_uri_case: true }, ['/?code=aB'], ['/?code=Ab']],
    ['URLs with and without ignored parameters', { vary_query_params: ['a'] }, ['/'], ['/?b=1']],
    ['values of an unknown header', {}, ['/', ['X-Customer-Id', 'ann']], ['/', ['X-Customer-Id', 'eve']]],
    ['requests without and with an unknown header', {}, ['/'], ['/', ['Remote-Email', 'eve@a.test']]],
    ['ranges', {}, ['/', ['Range', 'bytes=0-3']], ['/']],
  ]
  for (const [what, config, one, other] of separate)
    it(`keeps responses to different ${what} apart`, async () => {
      await configure(config)
      const statuses = []
      for (const request of [one, other, one, other]) statuses.push(await statusOf(...request))
      expect(statuses).deep.equal(['Miss', 'Miss', 'Hit', 'Hit'])
    })

  it('keeps URLs apart that are the same when they go upstream', async () => {
    const { gateway, upstream } = plugin
    const service = gateway.add('services', { host: '127.0.0.1', port: upstream.port }).id as string
    const route = gateway.add('routes', { hosts: ['a.test', 'b.test'], paths: ['/en', '/de'], service }).id
    plugin.setup.put('plugins', { ...(await configure()), id: 'of-two-hosts', route: route as string })
    const get = async (host: string, path: string, tls?: object) => {
      const port = tls ? gateway.tlsPort : gateway.port
      const { headers } = await ask(port, path, { headers: ['Host', host], ...(tls && { tls }) })
      return headers['x-cache-status']
    }
    const getAll = async () => [
      await get('a.test', '/en/x'),
      await get('a.test', '/de/x'),
      await get('b.test', '/en/x'),
      await get('a.test', '/en/x', {}),
    ]
    expect(await getAll()).deep.equal(['Miss', 'Miss', 'Miss', 'Miss'])
    expect(await getAll()).deep.equal(['Hit', 'Hit', 'Hit', 'Hit'])
  })

  const moved: [what: string, edits: JsonObject, requestOf: (user: string) => Parameters<typeof statusOf>][] =
    [
      [
        'a parameter to a header',
        { add: { headers: ['X-Who:$(query_params.who)'] }, remove: { querystring: ['who'] } },
        (user) => [`/?who=${user}`],
      ],
      [
        'a header to Authorization',
        { rename: { headers: ['X-Who:Authorization'] } },
        (user) => ['/', ['X-Who', user]],
      ],
      [
        'a token to another header',
        { rename: { headers: ['X-Token:X-Who'] } },
        (user) => ['/', ['X-Token', user]],
      ],
      [
        'a header to one in Vary',
        { rename: { headers: ['X-Who:X-Varied'] } },
        (user) => ['/', ['X-Who', user]],
      ],
    ]
  for (const [what, edits, requestOf] of moved)
    it(`keeps callers apart if a transformer moves ${what}`, async () => {
      await configure()
      await plugin.setup.add('request-transformer', edits)
      answer({ Vary: 'X-Varied' })
      const statuses = []
      for (const user of ['ann', 'ben', 'ben']) statuses.push(await statusOf(...requestOf(user)))
      expect(statuses).deep.equal(['Miss', 'Miss', 'Hit'])
    })

  it('shares responses between cookies that a transformer removes', async () => {
    await configure()
    await plugin.setup.add('request-transformer', { remove: { headers: ['Cookie'] } })
    const get = (cookie: string) => statusOf('/', ['Cookie', cookie])
    expect([await get('seen=1'), await get('seen=2')]).deep.equal(['Miss', 'Hit'])
  })

  it('shares responses between the cookies of analytics scripts, unless the service varies by cookies', async () => {
    await configure()
    const get = (path: string, n: number) =>
      statusOf(path, ['Cookie', `_ga=GA1.1.${n}; _ga_X1Y2=GS1.1.${n}; _fbp=fb.1.${n}; _pk_id.1.1fff=${n}`])
    expect([await get('/', 1), await get('/', 2), await statusOf('/')]).deep.equal(['Miss', 'Hit', 'Hit'])
    answer({ Vary: 'Cookie' })
    expect([await get('/own', 1), await get('/own', 2)]).deep.equal(['Miss', 'Miss'])
  })

  it('ignores headers that differ in each request or between programs', async () => {
    await configure()
    await plugin.setup.add('correlation-id', { header_name: 'X-Flow' })
    const names = ['Traceparent', 'User-Agent', 'Postman-Token', 'X-Forwarded-For', 'Referer']
    const get = (value: string) =>
      statusOf(
        '/',
        names.flatMap((name) => [name, value]),
      )
    expect([await get('1'), await get('2')]).deep.equal(['Miss', 'Hit'])
  })

  it('compares the host in Forwarded, but not the address', async () => {
    await configure()
    await plugin.setup.add('request-transformer', { rename: { headers: ['Via:Forwarded'] } })
    const statuses = []
    for (const value of ['for=a;host=a', 'for=b;host=a', 'for=a;host=b'])
      statuses.push(await statusOf('/', ['Via', value]))
    expect(statuses).deep.equal(['Miss', 'Hit', 'Miss'])
  })

  for (const directive of ['public', 's-maxage=60'])
    it(`shares a response with ${directive} between unknown headers, but not credentials`, async () => {
      await configure({ vary_headers: ['X-Listed'] })
      answer({ 'Cache-Control': directive })
      const statuses = []
      for (const name of ['X-Org-Id', 'X-Email', 'Authorization', 'X-Api-Key', 'X-Listed'])
        statuses.push(await statusOf('/', [name, 'a']))
      expect(statuses).deep.equal(['Miss', 'Hit', 'Miss', 'Miss', 'Miss'])
    })

  it('does not store the response to a header that Connection has removed under that header', async () => {
    await configure()
    await statusOf('/', ['X-Org-Id', 'a', 'Connection', 'X-Org-Id'])
    expect(await statusOf('/', ['X-Org-Id', 'a'])).equal('Miss')
  })

  it('serves the newer response once the service has made it public', async () => {
    await configure({ cache_ttl: 10 })
    const get = () => statusOf('/', ['X-Org-Id', 'a'])
    await get()
    clock.advance(10_000)
    answer({ 'Cache-Control': 'public' })
    expect([await get(), await get()]).deep.equal(['Miss', 'Hit'])
  })

  it('does not keep a response with must-revalidate for longer than its max-age', async () => {
    await configure()
    answer({ 'Cache-Control': 'max-age=5, must-revalidate' })
    expect([await statusOf(), await statusOf()]).deep.equal(['Miss', 'Hit'])
    clock.advance(5000)
    expect(await statusOf()).equal('Miss')
  })

  it('tells troop explain which headers are in the key', async () => {
    await configure()
    const headers = { Accept: '*/*', 'X-Org-Id': 'a', 'User-Agent': 'curl' }
    const question = requestToExplain.parse({ url: 'http://test/', headers })
    const ports = { plain: 80, tls: 443 }
    const { plugins } = await plugin.gateway.gateway.explain({ ...question, consumers: undefined, ports })
    expect(plugins.find(({ name }) => name === 'proxy-cache')?.reason).match(
      /cookies, accept; unless the response is public, also x-org-id$/,
    )
  })

  for (const headers of [
    { 'Cache-Control': 'private' },
    { 'Cache-Control': 'no-store' },
    { 'Cache-Control': 'no-cache' },
    { 'Cache-Control': 'max-age=0, must-revalidate' },
    { 'Cache-Control': 'max-age=60', Age: '60' },
    { Expires: '-1' },
    { 'Cache-Control': 'max-age=-1' },
    { 'Cache-Control': 'max-age=0, max-age=60' },
    { 'Cache-Control': 'private;max-age=60' },
    { 'Set-Cookie': 'sid=1' },
  ])
    it(`stores no response with ${JSON.stringify(headers)}, even without cache_control`, async () => {
      await configure()
      answer(headers)
      expect([await statusOf(), await statusOf()]).deep.equal(['Bypass', 'Bypass'])
    })

  it('responds with 304 if the client has the stored response', async () => {
    await configure()
    answer({ ETag: 'W/"a,b"', 'Last-Modified': dateIn(-60), 'Cache-Control': 'max-age=5', Vary: 'Origin' })
    await plugin.send('/')
    const cases: [number, ...string[]][] = [
      [304, 'If-None-Match', '"a,b"'],
      [304, 'If-None-Match', '"x", W/"a,b"', 'If-Modified-Since', dateIn(-61)],
      [304, 'If-None-Match', '*'],
      [304, 'If-Modified-Since', dateIn(-60)],
      [200, 'If-None-Match', '"a"', 'If-Modified-Since', dateIn(0)],
      [200, 'If-Modified-Since', dateIn(-61)],
      [200, 'If-Modified-Since', '3600'],
    ]
    for (const [expected, ...conditions] of cases) {
      const { status, headers } = await plugin.send('/', conditions)
      expect([status, 'content-type' in headers], conditions.join()).deep.equal([expected, expected === 200])
      expect(headers).include({ etag: 'W/"a,b"', 'cache-control': 'max-age=5', vary: 'Origin' })
    }
    expect(plugin.upstream.requests).equal(1)
  })

  it('reads a date without a zone as UTC, in any local zone', async () => {
    await configure()
    answer({ 'Last-Modified': 'Sun, 06 Nov 1994 08:49:37 GMT' })
    await plugin.send('/')
    const since = async (time: string) =>
      (await plugin.send('/', ['If-Modified-Since', `Sun Nov  6 ${time} 1994`])).status
    const { TZ } = process.env
    process.env.TZ = 'America/New_York'
    try {
      expect([await since('08:49:36'), await since('08:49:37')]).deep.equal([200, 304])
    } finally {
      if (TZ === undefined) delete process.env.TZ
      else process.env.TZ = TZ
    }
  })

  it('responds with no 304 for a stored error, or to a POST @slow', async () => {
    await configure({ request_method: ['GET', 'POST'] })
    for (const [status, request] of [[404, {}] as const, [200, post('a')] as const]) {
      answer({ ETag: '"a"' }, status)
      await plugin.send('/', [], request)
      const response = await plugin.send('/', ['If-None-Match', '"a"'], request)
      expect([response.status, response.headers['x-cache-status']]).deep.equal([status, 'Hit'])
    }
  })

  it('does not serve a cached 304 to an unconditional request', async () => {
    await configure({ response_code: [200, 304] })
    answer({}, 304)
    await plugin.send('/', ['If-None-Match', '"1"'])
    answer()
    expect((await plugin.send('/')).status).equal(200)
  })

  it('drops the responses of a path for all callers when a write to it succeeds', async () => {
    await configure()
    const getAll = async () => [
      await statusOf('/item'),
      await statusOf('/item?full', ['Cookie', 'sid=ben']),
      await statusOf('/other'),
    ]
    const write = async (status: number) => {
      answer({}, status)
      await plugin.send('/item', ['Cookie', 'sid=ann'], { method: 'PUT', body: '{}' })
      answer()
    }
    await getAll()
    await write(403)
    expect(await getAll()).deep.equal(['Hit', 'Hit', 'Hit'])
    await write(200)
    expect(await getAll()).deep.equal(['Miss', 'Miss', 'Hit'])
    expect(await getAll()).deep.equal(['Hit', 'Hit', 'Hit'])
  })

  it('does not cache a response whose path was written to while it was in flight', async () => {
    await configure()
    const held = Promise.withResolvers<ServerResponse>()
    plugin.upstream.answer = (_, response) => held.resolve(response)
    const read = statusOf()
    const response = await held.promise
    answer()
    await plugin.send('/', [], { method: 'DELETE' })
    response.writeHead(200, { 'Content-Type': 'application/json' }).end('{}')
    await read
    expect(await statusOf()).equal('Miss')
  })

  it('stores a content type that is configured with the charset that clients see', async () => {
    await configure({ content_type: ['text/html; charset=UTF-8'] })
    answer({ 'Content-Type': 'text/html' })
    expect([await statusOf(), await statusOf()]).deep.equal(['Miss', 'Hit'])
  })

  it('keeps responses to users of the same application apart', async () => {
    await configure()
    const app = plugin.setup.addConsumer('app')
    const key = { key: 'k', algorithm: 'HS256', secret: 's'.repeat(32) }
    plugin.setup.addCredential('jwt_secrets', app, key)
    const tokenOf = (sub: string) => signedToken({ iss: 'k', sub }, key.secret)
    await plugin.setup.add('jwt', { cookie_names: ['token'], anonymous: 'app' })
    const byJwt = (user: string) => statusOf('/', ['Cookie', `token=${tokenOf(user)}`])
    expect([await byJwt('anna'), await byJwt('ben'), await byJwt('anna')]).deep.equal(['Miss', 'Miss', 'Hit'])

    const client = plugin.gateway.add('oauth2_credentials', { consumer: app.id as string, client_id: 'app' })
    for (const access_token of ['anna', 'ben'])
      plugin.gateway.add('oauth2_tokens', { credential: client.id as string, service: null, access_token })
    const grants = { enable_password_grant: true, global_credentials: true }
    await plugin.setup.add('oauth2', { ...grants, anonymous: 'app', hide_credentials: true })
    const byToken = (user: string) => statusOf(`/?access_token=${user}`)
    expect([await byToken('anna'), await byToken('ben'), await byToken('anna')]).deep.equal([
      'Miss',
      'Miss',
      'Hit',
    ])
  })

  it('keeps responses to callers without a consumer apart', async () => {
    await configure()
    plugin.setup.configure('directory', {})
    const get = (user: string) => statusOf('/', ['Proxy-Authorization', user])
    expect([await get('anna'), await get('ben'), await get('anna')]).deep.equal(['Miss', 'Miss', 'Hit'])
  })

  it('stores no responses to bodies of unknown length', async () => {
    await configure({ request_method: ['POST'] })
    const session = await connectHttp2(plugin.gateway.tlsPort)
    for (const body of ['a', 'b']) {
      const { headers } = await requestHttp2(session, { ':method': 'POST' }, body)
      expect(headers).include({ 'x-cache-status': 'Bypass' })
    }
    session.close()
  })

  const same: [what: string, config: JsonObject, one: string, other: string][] = [
    ['the order of parameters', {}, '/?a=1&b=2', '/?b=2&a=1'],
    ['parameters that are not configured', { vary_query_params: ['a'] }, '/?a=1&b=2', '/?a=1&b=3'],
    ['letter case if configured', { ignore_uri_case: true }, '/a', '/A'],
  ]
  for (const [what, config, one, other] of same)
    it(`ignores ${what}`, async () => {
      await configure(config)
      expect([await statusOf(one), await statusOf(other)]).deep.equal(['Miss', 'Hit'])
    })

  it('follows Vary of the upstream', async () => {
    await configure()
    answer({ Vary: 'Accept-Language, Origin' })
    const get = (language: string) => statusOf('/', ['Accept-Language', language])
    expect([await get('de'), await get('de'), await get('fr'), await get('fr')]).deep.equal([
      'Miss',
      'Hit',
      'Miss',
      'Hit',
    ])
    answer({ Vary: '*' })
    expect([await statusOf('/b'), await statusOf('/b')]).deep.equal(['Bypass', 'Bypass'])
  })

  it('stores no other methods, statuses and types, and no response that is aborted', async () => {
    await configure()
    expect(await statusOf('/', [], post('x'))).equal('Bypass')
    answer({}, 500)
    expect([await statusOf(), await statusOf()]).deep.equal(['Bypass', 'Bypass'])
    answer({ 'Content-Type': 'application/json; charset=utf-8' })
    expect([await statusOf(), await statusOf()]).deep.equal(['Bypass', 'Bypass'])
    plugin.upstream.answer = (_, response) => {
      response.writeHead(200, { 'Content-Type': 'text/plain', 'Content-Length': 10 })
      response.write('half', () => response.destroy())
    }
    await plugin.send('/').catch(() => undefined)
    answer()
    expect(await statusOf()).equal('Miss')
  })

  it('buffers four maximum-size responses at once, and others once those have finished or been aborted @slow', async () => {
    await configure()
    const part = Buffer.alloc(900_000)
    const open: ServerResponse[] = []
    plugin.upstream.answer = (_, response) => {
      open.push(response)
      response.writeHead(200, { 'Content-Type': 'text/plain' }).write(part)
    }
    /** Resolves when the gateway has sent the first part of each. */
    const beginAll = async (name: string) => {
      const all = []
      for (let i = 0; i < 5; i++) {
        const begun = begin(plugin.gateway.port, `/${name}${i}`)
        const { body } = await begun.answer
        let bytes = 0
        await new Promise<void>((resolve) => {
          body.on('data', ({ length }) => {
            bytes += length
            if (bytes === part.length) resolve()
          })
        })
        all.push({ begun, body })
      }
      return all
    }
    const broken = await beginAll('broken')
    const closed = open.splice(0).map((response) => nextEvent(response, 'close'))
    for (const { begun, body } of broken) {
      body.on('error', () => {})
      begun.abandon()
    }
    await Promise.all(closed)

    const whole = await beginAll('whole')
    for (const response of open.splice(0)) response.end()
    await Promise.all(whole.map(({ body }) => nextEvent(body, 'end')))
    answer()
    const statuses = await Promise.all(whole.map((_, i) => statusOf(`/whole${i}`)))
    expect(statuses).deep.equal(['Hit', 'Hit', 'Hit', 'Hit', 'Miss'])
  })

  const controls: [response: string, request: string, statuses: string[]][] = [
    ['', '', ['Bypass', 'Bypass']],
    ['max-age=60', '', ['Miss', 'Hit']],
    ['s-maxage=60, max-age=0', '', ['Miss', 'Hit']],
    ['private, max-age=60', '', ['Bypass', 'Bypass']],
    ['max-age=60', 'no-cache', ['Miss', 'Bypass']],
    ['max-age=60', 'max-age=5', ['Miss', 'Refresh']],
    ['max-age=60', 'min-fresh=55', ['Miss', 'Refresh']],
    ['max-age=5', '', ['Miss', 'Miss']],
    ['max-age=5', 'max-stale=10', ['Miss', 'Hit']],
    ['max-age=5, must-revalidate', 'max-stale', ['Miss', 'Miss']],
    ['max-age=5, proxy-revalidate', 'max-stale', ['Miss', 'Miss']],
    ['s-maxage=5', 'max-stale', ['Miss', 'Miss']],
  ]
  for (const [response, request, statuses] of controls)
    it(`with cache_control, "${response}" and then "${request}" are ${statuses.join(' and ')}`, async () => {
      await configure({ cache_control: true })
      answer(response ? { 'Cache-Control': response } : {})
      const first = await statusOf()
      clock.advance(10_000)
      expect([first, await statusOf('/', request ? ['Cache-Control', request] : [])]).deep.equal(statuses)
    })

  it('counts the time that a response has spent in other caches', async () => {
    await configure({ cache_control: true })
    answer({ 'Cache-Control': 'max-age=60', Age: '50' })
    await statusOf()
    clock.advance(9000)
    expect((await plugin.send('/')).headers).include({ 'x-cache-status': 'Hit', age: '59' })
    clock.advance(1000)
    expect(await statusOf()).equal('Miss')
  })

  it('stores a response until the date in Expires, and none with a number in Expires', async () => {
    await configure({ cache_control: true })
    answer({ Expires: '3600' })
    expect(await statusOf()).equal('Bypass')
    answer({ Date: dateIn(0), Expires: dateIn(5) })
    expect([await statusOf(), await statusOf()]).deep.equal(['Miss', 'Hit'])
    clock.advance(5000)
    expect(await statusOf()).equal('Bypass')
  })

  it('takes the lifetime from Date to Expires, less the age', async () => {
    await configure({ cache_control: true })
    const cases = [
      { date: 400, expires: 300, age: 0, fresh: 0 },
      { date: -10, expires: 10, age: 25, fresh: 0 },
      { date: 10, expires: 20, age: 15, fresh: 0 },
      { date: -10, expires: 10, age: 5, fresh: 10 },
      { date: 100, expires: 110, age: 4, fresh: 6 },
    ]
    for (const [i, { date, expires, age, fresh }] of cases.entries()) {
      answer({ Date: dateIn(date), Expires: dateIn(expires), Age: String(age) })
      expect(await statusOf(`/${i}`), `case ${i}`).equal(fresh > 0 ? 'Miss' : 'Bypass')
      if (fresh === 0) continue
      clock.advance(fresh * 1000 - 1)
      expect(await statusOf(`/${i}`)).equal('Hit')
      clock.advance(1)
      expect(await statusOf(`/${i}`)).not.equal('Hit')
    }
  })

  it('serves nothing after storage_ttl', async () => {
    await configure({ cache_control: true, storage_ttl: 3 })
    answer({ 'Cache-Control': 'max-age=1' })
    const statuses = []
    for (const seconds of [0, 2, 1]) {
      clock.advance(seconds * 1000)
      statuses.push(await statusOf('/', ['Cache-Control', 'max-stale']))
    }
    expect(statuses).deep.equal(['Miss', 'Hit', 'Miss'])
  })

  it('responds with 504 to only-if-cached if it has no response', async () => {
    await configure({ cache_control: true })
    const { status, body } = await plugin.send('/', ['Cache-Control', 'only-if-cached'])
    expect([status, plugin.upstream.requests]).deep.equal([504, 0])
    expect(JSON.parse(body)).include({ message: 'The response is not in the cache' })
  })
})
