// The headers that a service gets with a session's cookie, on a real node.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { type Seen, Upstream } from '../../../src/testing/upstream.ts'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { ScriptedIssuer } from '../../support/plugins/scripted-issuer.ts'
import { signedToken } from '../../support/plugins/token.ts'
import { eventually } from '../../support/wait.ts'

describe("the claims of a session's login @slow", () => {
  const resources = new AsyncDisposableStack()
  const issuer = new ScriptedIssuer()
  let node: NodeProcess

  before(async () => {
    const upstream = resources.adopt(await new Upstream().start(), (made) => made.stop())
    await issuer.start()
    resources.defer(() => issuer.stop())
    const database = resources.adopt(await testDatabase(), (made) => made.drop())
    node = resources.adopt(await NodeProcess.start(database), (made) => made.remove())
    const config = JSON.stringify(configuration(upstream.url, issuer.url))
    const { status, text } = await node.askGateway('POST', '/config', { config })
    expect(status, text).to.be.below(300)
    for (const [name, scope] of [
      ['ann', 'read'],
      ['ann', 'write'],
      ['bob', 'admin'],
    ] as const) {
      const token = { access_token: scope, scope, authenticated_userid: 'alice', expires_in: 0 }
      expect(await node.askGateway('POST', `/oauth2/${name}/oauth2_tokens`, token)).to.include({
        status: 201,
      })
    }
  })
  after(() => resources.disposeAsync())

  async function get(path: string, headers: Record<string, string>) {
    const response = await fetch(`${node.proxy}/${path}`, { headers })
    expect(response.status).to.equal(200)
    const cookie = response.headers.getSetCookie()[0]?.split(';')[0] as string
    return { cookie, seen: ((await response.json()) as Seen).headers }
  }

  const bearer = (token: string) => ({ authorization: `Bearer ${token}` })
  const jwtOf = (iss: string, claims: JsonObject) => bearer(signedToken({ iss, ...claims }, iss))
  const logins = {
    jwt: (consumer: string, role: string) => jwtOf(consumer, { role }),
    openid: (sub: string, role: string) => bearer(issuer.sign({ sub, role })),
    oauth2: (_consumer: string, scope: string) => bearer(scope),
  }

  for (const storage of ['cookie', 'kong'])
    for (const [plugin, login] of Object.entries(logins)) {
      const path = `${plugin}-${storage}`
      const header = plugin === 'oauth2' ? 'x-authenticated-scope' : 'x-role'

      it(`reach the service again with ${plugin} and storage ${storage}, unless a valid token has others`, async () => {
        const { cookie, seen } = await get(path, login('ann', 'read'))
        const roleWith = async (headers: Record<string, string>) =>
          (await get(path, { cookie, ...headers })).seen[header]
        expect([
          seen[header],
          await roleWith({ [header]: 'forged' }),
          await roleWith(login('ann', 'write')),
          await roleWith(login('bob', 'admin')),
          await roleWith(bearer('invalid')),
          await roleWith({}),
        ]).to.deep.equal(['read', 'read', 'write', 'read', 'read', 'read'])
      })
    }

  for (const storage of ['cookie', 'kong'])
    it(`end with the token of the login, as the session does, with storage ${storage}`, async () => {
      const exp = Math.ceil(Date.now() / 1000) + 5
      for (const [access_token, expires_in] of [
        [`brief-${storage}`, 5],
        [`deleted-${storage}`, 0],
      ] as const)
        await node.askGateway('POST', '/oauth2/ann/oauth2_tokens', { access_token, expires_in })
      const logIn = async (plugin: string, headers: Record<string, string>) => {
        const { cookie } = await get(`${plugin}-${storage}`, headers)
        return async () => (await node.call(`/${plugin}-${storage}`, { headers: { cookie } })).status
      }
      const sessions = [
        await logIn('jwt', jwtOf('ann', { exp })),
        await logIn('openid', bearer(issuer.sign({ sub: 'ann', exp }))),
        await logIn('oauth2', bearer(`brief-${storage}`)),
        await logIn('oauth2', bearer(`deleted-${storage}`)),
      ]
      const statuses = () => Promise.all(sessions.map((status) => status()))
      expect(await statuses()).to.deep.equal([200, 200, 200, 200])
      await node.askGateway('DELETE', `/oauth2_tokens/deleted-${storage}`)
      await eventually(async () => expect(await statuses()).to.deep.equal([503, 503, 503, 503]))
    })

  it('do not fill a header that another route takes from another claim or issuer', async () => {
    const { cookie } = await get('jwt-cookie', logins.jwt('ann', 'admin'))
    for (const path of ['other-claim', 'openid-cookie'])
      expect((await get(path, { cookie })).seen).not.to.have.property('x-role')
  })

  it('keep the cached responses of two users of one consumer apart', async () => {
    for (const role of ['read', 'write']) {
      const { cookie } = await get('cached', logins.jwt('ann', role))
      expect((await get('cached', { cookie })).seen['x-role']).to.equal(role)
    }
  })

  it('are left out of a cookie that a browser would drop, with a log line', async () => {
    const role = 'r'.repeat(3000)
    const { cookie } = await get('jwt-cookie', logins.jwt('ann', role))
    expect(cookie.length).to.be.below(4096)
    expect((await get('jwt-cookie', { cookie })).seen).not.to.have.property('x-role')
    await node.logged(/sessions lack their claims/)
    const stored = await get('jwt-kong', logins.jwt('ann', role))
    expect((await get('jwt-kong', { cookie: stored.cookie })).seen['x-role']).to.equal(role)
  })

  it("leave room for other headers in the 4 kB that nginx allows for a response's head", async () => {
    for (const path of ['jwt-cookie', 'remembered'])
      for (let length = 100; length < 3000; length += 100) {
        const { headers } = await node.call(`/${path}`, { headers: logins.jwt('ann', 'r'.repeat(length)) })
        expect(headers.getSetCookie().join().length, `${path} ${length}`).to.be.within(1, 3200)
      }
  })
})

function configuration(url: string, issuer: string): JsonObject {
  const anonymous = 'guest'
  const claims = { anonymous, upstream_headers_claims: ['role'], upstream_headers_names: ['X-Role'] }
  const jwt = { name: 'jwt', config: claims }
  const openid = { issuer, auth_methods: ['bearer'], audience_required: ['gateway'], consumer_claim: ['sub'] }
  const logins = {
    jwt,
    openid: { name: 'openid-connect', config: { ...claims, ...openid } },
    oauth2: {
      name: 'oauth2',
      config: { anonymous, enable_client_credentials: true, global_credentials: true },
    },
  }
  const route = (name: string, storage: string, ...plugins: JsonObject[]) => ({
    name,
    paths: [`/${name}`],
    plugins: [{ name: 'session', config: { secret: 'secret', storage } }, ...plugins],
  })
  const routes = [
    ...['cookie', 'kong'].flatMap((storage) =>
      Object.entries(logins).map(([name, login]) => route(`${name}-${storage}`, storage, login)),
    ),
    route('other-claim', 'cookie', { name: 'jwt', config: { ...claims, upstream_headers_claims: ['rank'] } }),
    { ...route('remembered', 'cookie'), plugins: [{ name: 'session', config: { remember: true } }, jwt] },
    route(
      'cached',
      'cookie',
      jwt,
      { name: 'request-transformer', config: { remove: { headers: ['Cookie'] } } },
      { name: 'proxy-cache', config: { strategy: 'memory' } },
    ),
  ]
  const consumers = ['ann', 'bob'].map((name) => ({
    username: name,
    jwt_secrets: [{ key: name, secret: name }],
    oauth2_credentials: [{ name, client_id: name, client_secret: name }],
  }))
  return {
    _format_version: '3.0',
    consumers: [...consumers, { username: anonymous, plugins: [{ name: 'request-termination' }] }],
    services: [{ name: 'shop', url, routes }],
  }
}
