import type { IncomingHttpHeaders } from 'node:http'
import { expect } from 'chai'
import type { Context } from 'koa'
import {
  type AccessControlOptions,
  createAccessControl,
} from '../../../../src/admin/server/access-control.ts'
import type { AdminError } from '../../../../src/admin/server/errors.ts'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { contextOf, fakeSocket, noTokens, OneUser, userWith } from '../../../support/admin/request-context.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

type Addresses = readonly [remote?: string, local?: string]

const everywhere = [{ host: '0.0.0.0', port: 8001 }]
const remote: Addresses = ['192.0.2.7', '192.0.2.1']
const foreign = { host: 'evil.example' }
const withToken = (token: string) => ({ authorization: `Bearer ${token}` })

/**
 * Returns a function that passes a request through the access check. Its status is 200 if the handler has
 * run.
 */
function guarded(options: Partial<AccessControlOptions> = {}, handle = () => {}) {
  const guard = createAccessControl({
    ...noTokens,
    listens: [{ host: '127.0.0.1', port: 8001 }],
    hostname: 'GW-1.example.com',
    origins: [],
    insecure: false,
    logger: silentLogger,
    clock: new ManualClock(),
    ...options,
  })
  return async (line: string, headers: IncomingHttpHeaders = {}, addresses: Addresses = []) => {
    const ctx = contextOf(line, { host: 'localhost:8001', ...headers }, fakeSocket(...addresses))
    const next = async () => {
      ctx.status = 200
      handle()
    }
    await guard(ctx, next).catch((error: AdminError) => {
      if (!error.response) throw error
      ctx.status = error.response.status
    })
    return ctx
  }
}

async function expectStatus(status: number, pending: Promise<Context>): Promise<void> {
  const { status: got, method, url, headers } = await pending
  expect(got, `${method} ${url} ${JSON.stringify(headers)}`).to.equal(status)
}

describe('the access check of an Admin API', () => {
  describe('checks the Host, and', () => {
    it('accepts the names of the machine, its listeners and its origins, in any spelling', async () => {
      const origins = ['https://admin.example.com:8443', 'http://[2001:db8::1]', 'null']
      const send = guarded({ origins, listens: [{ host: 'gw.internal', port: 1 }], insecure: true })
      const hosts = ['gw-1.example.com', 'GW-1.example.com.:8001', 'gw.internal:', 'admin.example.com']
      for (const host of hosts) await expectStatus(200, send('GET /', { host }))
      for (const host of ['', 'LOCALHOST', '127.0.0.9:1', '[::1]:8001', '[2001:db8::1]'])
        await expectStatus(200, guarded({ origins })('GET /', { host }))
    })

    it('rejects other names and addresses', async () => {
      for (const host of [
        'evil.example',
        'localhost.evil.example',
        '127.0.0.1.evil.example',
        'gw',
        '192.0.2.9',
      ])
        await expectStatus(403, guarded()('GET /', { host }))
    })

    it('accepts the address that the connection came to, also on a dual-stack listener', async () => {
      const send = guarded({ listens: everywhere, tokens: ['root'] })
      for (const local of ['192.0.2.1', '::ffff:192.0.2.1']) {
        await expectStatus(200, send('GET /health', { host: '192.0.2.1:8001' }, ['192.0.2.7', local]))
        await expectStatus(403, send('GET /health', { host: '192.0.2.7:8001' }, ['192.0.2.7', local]))
      }
    })

    it('accepts any address and any name without a dot if the API is insecure', async () => {
      const send = guarded({ listens: everywhere, insecure: true })
      for (const host of ['my-gateway_1:8001', '192.0.2.9', '[2001:db8::9]'])
        await expectStatus(200, send('GET /', { host }, remote))
      await expectStatus(403, send('GET /', foreign, remote))
    })

    it('accepts any Host with a valid token', async () => {
      const send = guarded({ tokens: ['root'], users: new OneUser(userWith('own')) })
      for (const line of ['GET /', 'GET /health']) {
        for (const token of ['root', 'own'])
          await expectStatus(200, send(line, { ...foreign, ...withToken(token) }))
        await expectStatus(403, send(line, { ...foreign, ...withToken('wrong') }))
      }
    })
  })

  describe('checks the Origin, and', () => {
    const origins = ['https://Admin.example.com', 'https://manager.example.com']
    const send = guarded({ origins })

    it('lets its own pages and listed origins send credentials and read its headers', async () => {
      for (const origin of ['http://LocalHost:8001', 'https://manager.example.com']) {
        const { status, response } = await send('POST /', { origin })
        expect(status).to.equal(200)
        expect(response.headers).to.include({
          vary: 'Origin',
          'access-control-allow-origin': origin,
          'access-control-allow-credentials': 'true',
        })
        expect(response.get('access-control-expose-headers')).to.include('X-Troop-Rights')
      }
    })

    it('lets any other page read only the rejection', async () => {
      for (const origin of ['http://localhost:8002', 'https://localhost:8001', 'null']) {
        const { status, response } = await send('POST /', { origin })
        expect([status, { ...response.headers }]).to.deep.equal([
          403,
          { vary: 'Origin', 'access-control-allow-origin': origin },
        ])
      }
    })

    it('lists methods and headers only for a preflight request', async () => {
      const { response } = await send('OPTIONS /')
      expect(response.get('access-control-allow-methods')).to.include('PATCH')
      expect(response.get('access-control-allow-headers')).to.include('Kong-Admin-Token')
      expect((await send('GET /')).response.headers).to.have.all.keys('vary')
    })

    it('assumes the scheme of a listed origin for requests to its host, as a proxy may terminate TLS', async () => {
      const schemeOf = async (host: string) => (await send('GET /', { host })).state.scheme
      expect([await schemeOf('admin.EXAMPLE.com'), await schemeOf('localhost')]).to.deep.equal([
        'https',
        'http',
      ])
    })

    it('logs each rejected origin once, and no more than 20', async () => {
      const logged: unknown[] = []
      const send = guarded({ logger: { ...silentLogger, warn: (_, fields) => logged.push(fields) } })
      const refused = Array.from({ length: 25 }, (_, i) => `https://${i}.example`)
      for (const origin of refused.flatMap((origin) => [origin, origin])) await send('GET /', { origin })
      expect(logged).to.deep.equal(
        refused.slice(0, 20).map((origin) => ({ origin, setting: 'admin_api_origins' })),
      )
    })
  })

  describe('checks the token, and', () => {
    it('requires one as soon as any kind of token is configured', async () => {
      const kinds = [{ tokens: ['a'] }, { readTokens: ['a'] }, { tokens: ['a'], readTokens: ['b'] }]
      for (const options of [...kinds, { requiresToken: true }, { users: new OneUser(null) }])
        await expectStatus(401, guarded(options)('GET /'))
    })

    it('needs none for probes, preflight requests, and the two steps of a sign-in', async () => {
      const send = guarded({ tokens: ['root'], hasSignIn: true })
      for (const line of ['GET /health', 'OPTIONS /services', 'GET /auth', 'POST /auth'])
        await expectStatus(200, send(line))
      for (const line of ['GET /status', 'GET /metrics', 'DELETE /auth', 'POST /services'])
        await expectStatus(401, send(line))
      await expectStatus(401, guarded({ tokens: ['root'] })('GET /auth'))
    })

    it('marks a request for the log only if it has a wrong token where one is needed', async () => {
      const isMarked = async (tokens: string[], headers = {}) =>
        (await guarded({ tokens })('GET /', headers)).state.isTokenRefused === true
      expect(await isMarked(['root'], withToken('wrong'))).to.equal(true)
      expect(await isMarked(['root'], withToken('root'))).to.equal(false)
      expect(await isMarked(['root'])).to.equal(false)
      expect(await isMarked([], withToken('wrong'))).to.equal(false)
    })

    it('looks up no user for a probe, a token of the settings, or a request without a token', async () => {
      const users = Object.assign(new OneUser(null), { find: () => expect.fail('a user was looked up') })
      const send = guarded({ tokens: ['root'], users })
      await expectStatus(200, send('GET /health', withToken('own')))
      await expectStatus(200, send('GET /', withToken('root')))
      await expectStatus(401, send('GET /'))
    })

    it('withholds the response from a user who is deleted while the handler runs', async () => {
      const users = new OneUser(userWith('own'))
      await expectStatus(401, guarded({ users }, () => users.change(null))('GET /', withToken('own')))
    })

    it('names the caller after the token, unless a local command has signed another name', async () => {
      const verifyUser = (signed: string) => (signed === 'forged' ? undefined : `signed ${signed}`)
      const callerOf = async (
        headers: IncomingHttpHeaders,
        options: Partial<AccessControlOptions> = { verifyUser },
      ) =>
        (await guarded({ tokens: ['ci:root'], ...options })('GET /', { ...withToken('root'), ...headers }))
          .state.caller
      expect(await callerOf({})).to.equal('ci')
      expect(await callerOf({ 'x-troop-user': 'ann' })).to.equal('signed ann')
      expect(await callerOf({ 'x-troop-user': 'forged' })).to.equal('ci')
      expect(await callerOf({ 'x-troop-user': 'ann' }, {})).to.equal('ci')
    })
  })

  describe('on an address that other machines can reach', () => {
    it('refuses to start without a token', () => {
      expect(() => guarded({ listens: [{ host: '::1', port: 1 }, ...everywhere] })).to.throw('0.0.0.0:8001')
    })

    it("serves remote clients only probes and metrics if Kong's variables have exposed it", async () => {
      const send = guarded({ listens: everywhere, isLocalOnly: true })
      const sidecar: Addresses = ['127.0.0.6', '192.0.2.1']
      for (const addresses of [remote, sidecar, ['192.0.2.7', '127.0.0.1'] as const]) {
        for (const path of ['/health', '/status', '/metrics'])
          await expectStatus(200, send(`GET ${path}`, foreign, addresses))
        await expectStatus(403, send('GET /services', {}, addresses))
      }
      await expectStatus(200, send('GET /services', {}, ['::ffff:127.0.0.1', '::ffff:127.0.0.1']))
      await expectStatus(403, send('GET /status', foreign))
    })

    it('still accepts any Host for probes and metrics once it has a token, but for no other paths', async () => {
      const send = guarded({ listens: everywhere, isLocalOnly: true, tokens: ['root'] })
      await expectStatus(200, send('GET /health', foreign, remote))
      await expectStatus(401, send('GET /metrics', foreign, remote))
      await expectStatus(403, send('OPTIONS /services', foreign, remote))
    })
  })
})
