// Tests the Admin API endpoints that depend on the node: its state, its cache, its datastore and access
// control.

import { type IncomingMessage, request } from 'node:http'
import { json } from 'node:stream/consumers'
import { expect } from 'chai'
import { createGatewayAdmin, type GatewayAdminOptions } from '../../../src/admin/kong3/admin.ts'
import type { NodeCache } from '../../../src/admin/server/routes/cache.ts'
import type { Json } from '../../../src/base/json.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import {
  DatastoreAway,
  DatastoreError,
  LoginRefused,
  OutcomeUnknown,
} from '../../../src/datastore/postgres/errors.ts'
import { MemoryStore } from '../../../src/testing/memory-store.ts'
import { emptyCluster } from '../../../src/testing/standalone-admin.ts'
import { startAdmin, type TestAdmin } from '../../support/admin/test-admin.ts'
import { nextEvent } from '../../support/wait.ts'

describe('Admin API', () => {
  let admin: TestAdmin
  let running: TestAdmin | undefined
  let store: MemoryStore
  const stop = async () => {
    await running?.stop()
    running = undefined
  }
  afterEach(stop)

  const start = async (options: Partial<GatewayAdminOptions> = {}) => {
    await stop()
    store = new MemoryStore()
    admin = running = await startAdmin(store, options)
  }

  describe('/cluster/positions', () => {
    it('reports position and propagation time of every member', async () => {
      const known = { applied: 9, lag: 0, freshnessMs: 12.5, silentMs: 3, propagationMs: { push: 1.5 } }
      const unknown = { applied: null, lag: null, freshnessMs: null, silentMs: null, propagationMs: {} }
      const positions = {
        head: 9,
        digest: 'ab',
        members: [
          { name: 'a', address: '10.0.0.1:7946', status: 'alive', ...known },
          { name: 'b', address: '10.0.0.2:7946', status: 'failed', ...unknown },
        ],
      }
      await start({ cluster: { ...emptyCluster, positions: async () => positions } })
      const { status, body } = await admin.get('/cluster/positions')
      expect(status).to.equal(200)
      expect(body).to.deep.equal({
        head: 9,
        digest: 'ab',
        data: [
          {
            name: 'a',
            address: '10.0.0.1:7946',
            status: 'alive',
            applied: 9,
            lag: 0,
            freshness: 12.5,
            propagation: { push: 1.5 },
          },
          {
            name: 'b',
            address: '10.0.0.2:7946',
            status: 'failed',
            applied: null,
            lag: null,
            freshness: null,
            propagation: {},
          },
        ],
        total: 2,
      })
    })
  })

  describe('/metrics', () => {
    it('sends the metrics text to authorised clients', async () => {
      let asked = 0
      const metrics = async () => `troop_a{b="\\\\"} ${++asked}\n`
      await start({ metrics, tokens: ['secret'] })
      const get = (headers: Record<string, string>) => admin.fetch('GET', '/metrics', { headers })
      expect((await get({})).status).to.equal(401)
      expect((await get({ authorization: 'Bearer secret', origin: 'http://evil.com' })).status).to.equal(403)
      expect(asked).to.equal(0)
      const { status, text, headers } = await get({ authorization: 'Bearer secret' })
      expect([status, text]).to.deep.equal([200, 'troop_a{b="\\\\"} 1\n'])
      expect(headers.get('content-type')).to.equal('text/plain; version=0.0.4; charset=utf-8')
    })

    it("responds with 500, without details, if metrics can't be read", async () => {
      await start({ metrics: async () => Promise.reject(new Error('of our own')) })
      const { status, body } = await admin.get('/metrics')
      expect([status, body]).to.deep.equal([500, { message: 'An unexpected error occurred' }])
    })
  })

  describe('/cache', () => {
    const entries = new Map<string, Json>()
    const done: string[] = []
    const cache: NodeCache = {
      read: (key) => entries.get(key),
      drop: async (key) => void done.push(`drop ${key}`),
      purge: async () => void done.push('purge'),
    }

    it('shows cached entries, and responds with 404 to a missing one', async () => {
      await start({ cache })
      entries.set('consumers:bob smith', { username: 'bob' }).set('acls:1', []).set('n', 5)
      expect((await admin.get('/cache/hello')).status).to.equal(404)
      expect((await admin.get('/cache/consumers:bob%20smith')).body).to.deep.equal({ username: 'bob' })
      expect((await admin.get('/cache/acls:1')).body).to.deep.equal([])
      expect((await admin.get('/cache/n')).body).to.deep.equal({ message: 5 })
    })

    it('deletes one cache key or all, also unknown ones', async () => {
      await start({ cache })
      for (const key of ['n', 'unknown', 'ldap_credentials%2Fbob', '']) {
        const reply = await admin.delete(`/cache/${key}`)
        expect(reply.status).to.equal(204)
        expect(reply.text).to.equal('')
      }
      expect(done).to.deep.equal(['drop n', 'drop unknown', 'drop ldap_credentials/bob', 'purge'])
    })
  })

  describe('/cluster', () => {
    it('removes all failed nodes only for status=failed, and lists the nodes that remain', async () => {
      const removeFailed = async () => ({ silent: ['gone'], beating: ['apart'] })
      await start({ cluster: { ...emptyCluster, removeFailed } })
      expect((await admin.delete('/cluster/nodes')).status).to.equal(400)
      const { body } = await admin.delete('/cluster/nodes?status=failed')
      expect(body).to.deep.equal({ removed: ['gone'], skipped: ['apart'] })
    })

    it('removes a node by name, in the query or in the path', async () => {
      const told: string[] = []
      const forceLeave = async (name: string) => {
        told.push(name)
        return name.startsWith('gw-1_')
      }
      await start({ cluster: { ...emptyCluster, forceLeave } })
      const name = 'gw-1_10.0.0.1:7946_a/b'
      for (const path of ['/cluster?name=', '/cluster/nodes/']) {
        for (const known of [name, name, 'gw-2']) {
          const { status, text } = await admin.delete(path + encodeURIComponent(known))
          expect([status, text]).to.deep.equal(
            known === name ? [200, ''] : [404, '{"message":"Not found"}\n'],
          )
        }
      }
      expect(told).to.deep.equal([name, name, 'gw-2', name, name, 'gw-2'])
      // The datastore cannot store this name, so no query is sent.
      expect((await admin.delete('/cluster/nodes/%00')).status).to.equal(400)
      expect(told).to.have.length(6)
      expect((await admin.get('/cluster/nodes/gw-2')).status).to.equal(405)
    })
  })

  describe('with a failing datastore', () => {
    const failing = async (failure: Error) => {
      await start()
      store.failure = failure
      const [get, post] = [
        await admin.get('/services'),
        await admin.json('POST', '/consumers', { username: 'a' }),
      ]
      // Only the response to a write states that nothing was changed.
      expect(get.body.message).to.equal(post.body.message.replace('; nothing was changed', ''))
      return post
    }

    it('responds with 503 while the datastore is unreachable or busy', async () => {
      for (const failure of [
        new DatastoreAway(new Error('secret address')),
        new DatastoreError('the datastore is too busy'),
        new DatastoreError('secret', undefined, '55P03'),
      ]) {
        const reply = await failing(failure)
        expect(reply.status).to.equal(503)
        expect(reply.headers.get('retry-after')).to.equal('1')
        expect(reply.body.message).to.match(/^The datastore .*; nothing was changed$/)
      }
    })

    it('responds with 503 and the reason while Postgres rejects the login', async () => {
      const { status, body } = await failing(new LoginRefused(new Error('secret')))
      expect(status).to.equal(503)
      expect(body.message).to.equal('The datastore refuses the login of this node; nothing was changed')
    })

    it("responds with 503 and the reason while Postgres can't write", async () => {
      for (const [sqlState, message, cause] of [
        ['53100', 'The datastore has no room left on its disk; nothing was changed'],
        ['53200', 'The datastore is too busy; nothing was changed'],
        ['25P03', 'The datastore is too busy; nothing was changed'],
        [
          '25006',
          'The datastore is read-only: its server is not the primary, or not any more; nothing was changed',
        ],
        [
          '54000',
          "The datastore's queue of notifications is full: a session of its server listens and stays in a transaction; nothing was changed",
          { file: 'async.c' },
        ],
      ] as const) {
        const reply = await failing(new DatastoreError('secret', cause, sqlState))
        expect([reply.status, reply.body.message]).to.deep.equal([503, message])
      }
    })

    it('reports that the outcome of a write is unknown', async () => {
      const reply = await failing(new OutcomeUnknown(new Error('reset')))
      expect(reply.status).to.equal(503)
      expect(reply.body.message).to.include('may or may not have happened')
    })

    it('logs an unexpected error and sends no details', async () => {
      const logged: unknown[] = []
      const failure = new DatastoreError('secret detail', undefined, 'XX000')
      await start({ logger: { ...silentLogger, error: (_, fields) => logged.push(fields?.error) } })
      store.failure = failure
      const reply = await admin.get('/services')
      expect(reply.status).to.equal(500)
      expect(reply.text).to.equal('{"message":"An unexpected error occurred"}\n')
      expect(logged).to.deep.equal([failure])
    })
  })

  it('sends a message with 404 and 405, and no body with 204', async () => {
    await start()
    const unknown = await admin.get('/nowhere')
    expect([unknown.status, unknown.text]).to.deep.equal([404, '{"message":"Not found"}\n'])
    const wrong = await admin.json('POST', '/services/any', {})
    expect([wrong.status, wrong.text]).to.deep.equal([405, '{"message":"Method not allowed"}\n'])
    const done = await admin.delete('/cache')
    expect([done.status, done.text, done.headers.get('content-type')]).to.deep.equal([204, '', null])
  })

  describe('Admin API writes', () => {
    it('responds to a write after this node has applied it', async () => {
      const { promise, resolve } = Promise.withResolvers<void>()
      const asked = Promise.withResolvers<void>()
      await start({
        async publish() {
          asked.resolve()
          await promise
          return { applied: 1, of: 1, lagging: [] }
        },
      })
      let answered = false
      const reply = admin.json('POST', '/consumers', { username: 'bob' }).finally(() => {
        answered = true
      })
      await asked.promise
      await admin.get('/consumers')
      expect(answered).to.equal(false)
      resolve()
      expect((await reply).headers.get('x-troop-position')).to.equal('1')
    })

    it("keeps a client's X-Request-ID, and replaces an invalid one", async () => {
      await start({})
      const idOf = async (id: string) =>
        (await admin.fetch('GET', '/consumers/nobody', { headers: { 'x-request-id': id } })).headers.get(
          'x-request-id',
        )
      expect(await idOf('job-17:a')).to.equal('job-17:a')
      for (const none of ['', 'a b', 'x'.repeat(129)]) expect(await idOf(none)).to.match(/^[0-9a-f-]{36}$/)
    })

    it('waits for other nodes as long as X-Troop-Wait specifies, and writes nothing if its value is invalid', async () => {
      const waits: number[] = []
      await start({
        ackTimeoutMs: 700,
        publish: async (_, waitMs) => {
          waits.push(waitMs)
          return { applied: 1, of: 1, lagging: [] }
        },
      })
      const add = (wait: string, i: number) =>
        admin.fetch('POST', '/consumers', {
          headers: { 'content-type': 'application/json', 'x-troop-wait': wait },
          body: JSON.stringify({ username: `bob-${i}` }),
        })
      for (const [i, wait] of ['all', 'NONE', '250', '9999', '', ' all '].entries()) await add(wait, i)
      expect(waits).to.deep.equal([700, 0, 250, 700, 700, 700])
      for (const wait of ['some', '-1', '1s', '1.5']) {
        const reply = await add(wait, 99)
        expect(reply.status).to.equal(400)
        expect(reply.body.message).to.include(`"${wait}"`)
      }
      expect((await admin.get('/consumers/bob-99')).status).to.equal(404)
    })

    it('responds with 201 and X-Troop-Applied 0/1 if this node could not apply a write', async () => {
      await start({ publish: () => Promise.reject(new Error('away')) })
      const reply = await admin.json('POST', '/consumers', { username: 'bob' })
      expect(reply.status).to.equal(201)
      expect(reply.headers.get('x-troop-position')).to.equal('1')
      expect(reply.headers.get('x-troop-applied')).to.equal('0/1')
    })
  })

  describe('access control', () => {
    /** fetch sets these headers itself. */
    const ask = async (headers: Record<string, string>, method = 'GET') => {
      const sent = request(`${admin.origin}/services`, { headers, method, agent: false }).end()
      const [response] = (await nextEvent(sent, 'response')) as [IncomingMessage]
      response.resume()
      return response
    }

    it('accepts only its own names and addresses as Host, and any with a token', async () => {
      await start({
        listens: [{ host: 'gw.internal', port: 8001 }],
        isLocalOnly: true,
        origins: ['https://admin.example.com'],
      })
      const own = [
        'localhost',
        'LOCALHOST:80',
        '127.0.0.1:8001',
        '127.9.9.9',
        '[::1]:8001',
        'gw-1:8001',
        'gw.internal',
        'admin.example.com',
        'localhost.',
      ]
      for (const host of own) expect((await ask({ host })).statusCode, host).to.equal(200)
      const foreign = [
        'evil.com',
        '127.evil.com',
        'localhost.evil.com',
        '10.0.0.1',
        '[::2]',
        'evil.com:8001',
        'a@localhost',
      ]
      for (const host of foreign) expect((await ask({ host })).statusCode, host).to.equal(403)
      await start({ tokens: ['t'] })
      for (const host of foreign) {
        expect((await ask({ host, authorization: 'Bearer t' })).statusCode, host).to.equal(200)
        expect((await ask({ host, authorization: 'Bearer u' })).statusCode, host).to.equal(403)
      }
    })

    it('rejects cross-origin requests, whatever the request', async () => {
      await start({ origins: ['https://admin.example.com'] })
      for (const origin of [
        'https://evil.com',
        'null',
        'http://localhost:1',
        'https://admin.example.com.evil.com',
      ]) {
        for (const method of ['GET', 'POST', 'OPTIONS']) {
          const response = await ask({ origin }, method)
          expect(response.statusCode, origin).to.equal(403)
          expect(response.headers['access-control-allow-origin'], 'the reason can be read').to.equal(origin)
          expect(response.headers).to.not.have.property('access-control-allow-credentials')
        }
      }
    })

    it('accepts requests from configured origins and from its own origin', async () => {
      await start({ origins: ['https://admin.example.com'] })
      for (const origin of ['https://admin.example.com', admin.origin]) {
        for (const [method, status] of [
          ['GET', 200],
          ['OPTIONS', 204],
        ] as const) {
          const response = await ask({ origin }, method)
          expect(response.statusCode).to.equal(status)
          expect(response.headers['access-control-allow-origin']).to.equal(origin)
          expect(response.headers.vary).to.equal('Origin')
        }
      }
    })

    it('lets pages of configured origins send credentials, as Kong Manager does', async () => {
      const origin = 'http://localhost:8080'
      await start({ origins: [origin] })
      for (const method of ['GET', 'OPTIONS']) {
        const { headers } = await ask({ origin }, method)
        expect(headers['access-control-allow-credentials'], method).to.equal('true')
      }
    })

    it('rejects an unknown Host, and reports the origin setting that would allow it', async () => {
      await start({})
      const sent = request(`${admin.origin}/services`, { headers: { host: 'kong:8001' }, agent: false }).end()
      const [response] = (await nextEvent(sent, 'response')) as [IncomingMessage]
      expect(await json(response)).to.deep.equal({
        message:
          'Host kong:8001 is not this Admin API; add http://kong:8001 to admin_api_origins, or send a valid token',
      })
    })

    it('responds to /health and /ready without a token', async () => {
      let ready = true
      const health = () => ({
        ready,
        workers: { running: 1, wanted: 2, hanging: 0 },
        datastore: { reachable: false },
        position: 3,
      })
      await start({ tokens: ['secret'], health })
      expect(await admin.get('/health').then(({ status, body }) => ({ status, body }))).to.deep.equal({
        status: 200,
        body: {
          ready: true,
          workers: { running: 1, wanted: 2, hanging: 0 },
          datastore: { reachable: false },
          position: 3,
        },
      })
      expect((await admin.get('/ready')).status).to.equal(200)
      ready = false
      expect((await admin.get('/ready')).status).to.equal(503)
      expect((await admin.get('/health')).status).to.equal(200)
      expect((await admin.get('/status')).status).to.equal(401)
    })

    it('records a change with the name of its token', async () => {
      await start({ tokens: ['alice:first', 'second', 'a:b:c'] })
      const add = (token: string, username: string) =>
        admin.fetch('POST', '/consumers', {
          headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
          body: JSON.stringify({ username }),
        })
      for (const [i, token] of ['first', 'second', 'b:c'].entries())
        expect((await add(token, `u${i}`)).status).to.equal(201)
      expect(store.actors).to.deep.equal(['alice', 'admin-api 127.0.0.1', 'a'])
      for (const token of ['alice:first', 'alice', 'a:b:c', 'c'])
        expect((await add(token, 'x')).status, token).to.equal(401)
    })

    it('requires one of the configured tokens', async () => {
      await start({ tokens: ['first', 'second'] })
      for (const authorization of ['Bearer first', 'bearer second']) {
        expect((await ask({ authorization })).statusCode).to.equal(200)
      }
      for (const authorization of [
        '',
        'Bearer',
        'Bearer firs',
        'Bearer firstt',
        'Basic first',
        'first',
        'Bearer first second',
      ]) {
        const response = await ask(authorization ? { authorization } : {})
        expect(response.statusCode, authorization).to.equal(401)
        expect(response.headers['www-authenticate']).to.equal('Bearer realm="troop"')
      }
      expect((await ask({ origin: admin.origin }, 'OPTIONS')).statusCode).to.equal(204)
    })

    it('refuses to listen for other machines without a token, unless that is allowed', async () => {
      await start()
      const open = {
        listens: [
          { host: '127.0.0.1', port: 8001 },
          { host: '0.0.0.0', port: 8444 },
        ],
      }
      const make = (options: object) => createGatewayAdmin({ ...admin.options, ...options })
      expect(() => make(open))
        .to.throw('at 0.0.0.0:8444 would be exposed to other machines')
        .with.property('code', 'admin-exposed')
      for (const options of [{ insecure: true }, { tokens: ['t'] }]) make({ ...open, ...options })
    })
  })
})
