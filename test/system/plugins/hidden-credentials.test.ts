// With the default `hide_credentials`, no copy of a credential reaches another server, and the plugins that
// count or validate requests still see it.
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { isolateAws, lambdaAt } from '../../support/plugins/aws-environment.ts'
import { signedToken } from '../../support/plugins/token.ts'
import { retryUntil } from '../../support/wait.ts'

describe('hidden credentials', () => {
  const releases = new AsyncDisposableStack()
  const anonymous = 'guest'
  const apikey = 'secret-key'
  const basic = `Basic ${btoa('ann:secret-word')}`
  const jwt = `Bearer ${signedToken({ iss: 'ann' }, 'signing')}`
  const oauth2 = { enable_client_credentials: true, global_credentials: true }
  let group: NodeGroup
  let node: NodeProcess
  let routes = 0

  async function create(path: string, body: JsonObject): Promise<JsonObject> {
    const { status, text } = await node.askGateway('POST', path, body)
    expect(status, text).to.equal(201)
    return JSON.parse(text)
  }

  before(async () => {
    group = releases.adopt(await NodeGroup.make(), (made) => made.remove())
    releases.defer(isolateAws(group.upstream.url))
    node = await group.start({ workers: 1 })
    await create('/services', { name: 'shop', url: group.upstream.url })
    for (const username of ['ann', anonymous]) await create('/consumers', { username })
    await create('/consumers/ann/key-auth', { key: apikey })
    await create('/consumers/ann/basic-auth', { username: 'ann', password: 'secret-word' })
    await create('/consumers/ann/jwt', { key: 'ann', secret: 'signing' })
    const { id = null } = await create('/consumers/ann/oauth2', { name: 'app' })
    await create('/oauth2_tokens', { credential: { id }, access_token: 'secret-token', expires_in: 7200 })
  })
  after(() => releases.disposeAsync())

  /** Returns a client of a new route. Like a browser, it keeps its cookie. */
  async function routeWith(plugins: Record<string, JsonObject>, fields?: JsonObject) {
    const path = `/${++routes}-route`
    const { id } = await create('/services/shop/routes', fields ?? { paths: [path] })
    for (const [name, config] of Object.entries(plugins))
      await create(`/routes/${id}/plugins`, { name, config })
    let cookie: string | undefined
    return async (headers: Record<string, string>, query = '') => {
      const before = group.upstream.seen.length
      const response = await node.call(path + query, { headers: { ...headers, ...(cookie && { cookie }) } })
      cookie ??= response.headers.get('set-cookie')?.split(';')[0]
      return { status: response.status, seen: group.upstream.seen.slice(before) }
    }
  }

  const referer = `https://shop.test/?page=2&apikey=${apikey}`
  const copies: [title: string, Record<string, JsonObject>, Record<string, string>, query?: string][] = [
    [
      'a key under two names',
      { 'key-auth': { key_names: ['apikey', 'x-key'] } },
      { apikey, 'x-key': apikey },
    ],
    ['a key in Referer', { 'key-auth': {} }, { referer }, `?apikey=${apikey}`],
    [
      "a key in a proxy's copy of the URL",
      { 'key-auth': {} },
      { 'x-original-uri': `/?apikey=${apikey}` },
      `?apikey=${apikey}`,
    ],
    [
      'a key in an encoded URL',
      { 'key-auth': {} },
      { referer: `https://shop.test/?next=%2F%3Fapikey%3D${apikey}` },
      `?apikey=${apikey}`,
    ],
    [
      "an unused password beside a proxy's login",
      { 'key-auth': { anonymous }, 'basic-auth': { anonymous } },
      { apikey, authorization: basic, 'proxy-authorization': 'Negotiate abc' },
    ],
    ['a key beside a session', { 'key-auth': { anonymous }, session: {} }, { apikey, referer }],
    [
      'a key in Authorization beside a session',
      { 'key-auth': { anonymous, key_names: ['Authorization'] }, session: {} },
      { authorization: `Bearer ${apikey}` },
    ],
    [
      'a password in two headers',
      { 'basic-auth': {} },
      { authorization: basic, 'proxy-authorization': basic },
    ],
    [
      'a token in two places',
      { oauth2 },
      { authorization: 'Bearer secret-token' },
      '?access_token=secret-token',
    ],
    [
      'a token beside a JWT',
      { jwt: { anonymous }, oauth2: { ...oauth2, anonymous } },
      { authorization: jwt },
      '?access_token=secret-token',
    ],
    [
      'a token beside a session',
      { oauth2: { ...oauth2, anonymous }, session: {} },
      {},
      '?access_token=secret-token',
    ],
  ]
  for (const [title, plugins, headers, query] of copies)
    it(`include ${title}`, async () => {
      const send = await routeWith(plugins)
      for (const { seen } of [await send(headers, query), await send(headers, query)]) {
        expect(seen[0]?.headers['x-consumer-username']).to.equal('ann')
        expect(JSON.stringify(seen)).not.to.match(/secret-|Basic/)
      }
    })

  it("are not in the client's URL that a function or an authorization service gets", async () => {
    const { url } = group.upstream
    const lambda = { ...lambdaAt(Number(new URL(url).port)), forward_request_uri: true }
    for (const plugin of [{ 'forward-auth': { uri: url } }, { 'aws-lambda': lambda }]) {
      const send = await routeWith({ 'key-auth': {}, ...(plugin as object) })
      const { seen } = await send({}, `?apikey=${apikey}&page=2`)
      expect(JSON.stringify(seen[0]))
        .to.match(/-route\?page=2/)
        .and.not.include(apikey)
    }
  })

  it('do not include a JWT beside a session and oauth2', async () => {
    const send = await routeWith({ session: {}, jwt: { anonymous }, oauth2: { ...oauth2, anonymous } })
    for (const { seen } of [await send({ authorization: jwt }), await send({ authorization: jwt })])
      expect(seen[0]?.headers.authorization).to.equal(jwt)
  })

  for (const [name, header, value] of [
    ['key-auth', 'apikey', apikey],
    ['basic-auth', 'authorization', basic],
  ] as const)
    it(`of ${name} count for validators and limits beside a session`, async () => {
      const parameter = { name: header, in: 'header', required: true, style: 'simple', explode: false }
      const send = await routeWith({
        [name]: { anonymous },
        session: {},
        'request-validator': { parameter_schema: [{ ...parameter, schema: '{"type":"string"}' }] },
        'rate-limiting': { year: 2, policy: 'local', limit_by: 'header', header_name: header },
      })
      const statuses = []
      for (let count = 0; count < 3; count++) statuses.push((await send({ [header]: value })).status)
      expect(statuses).to.deep.equal([200, 200, 429])
    })

  it("are not logged as part of a route's expression", async () => {
    const path = join(node.dir, 'records.log')
    const rest = 'lower(http.headers.x_team) == "sales"'
    const expression = `http.headers.x_api_key == "secret-\\"key" && ${rest} && http.queries.token ~ r#"secret-"#`
    const send = await routeWith({ 'file-log': { path } }, { expression })
    const headers = { 'x-api-key': 'secret-"key', 'x-team': 'Sales' }
    expect((await send(headers, '?token=secret-token')).status).to.equal(200)
    const read = () => readFile(path, 'utf8').catch(() => '')
    const text = await retryUntil(read, (lines) => lines.endsWith('\n'))
    expect(JSON.parse(text).route.expression).to.include(rest)
    expect(text).not.to.include('secret-')
  })
})
