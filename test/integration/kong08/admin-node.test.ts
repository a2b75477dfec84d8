import { expect } from 'chai'
import type { Row } from '../../../src/base/json.ts'
import { packageVersion } from '../../../src/base/os/version.ts'
import { DatastoreAway } from '../../../src/datastore/postgres/errors.ts'
import type { Kong08AdminOptions } from '../../../src/kong08/admin/admin.ts'
import type { ApiCache } from '../../../src/kong08/admin/api-table.ts'
import { MemoryStore } from '../../../src/testing/memory-store.ts'
import { samplePlugins, startAdmin, type TestAdmin } from '../../support/admin/admin.ts'

const upstream_url = 'http://a.com'

describe("Kong 0.8's Admin API", () => {
  let admin: TestAdmin
  let running: TestAdmin | undefined
  let store: MemoryStore
  const stop = async () => {
    await running?.stop()
    running = undefined
  }
  afterEach(stop)

  const start = async (options: Partial<Kong08AdminOptions> = {}) => {
    await stop()
    store = new MemoryStore()
    admin = running = await startAdmin(store, { plugins: samplePlugins, ...options })
  }

  describe('/', () => {
    it('describes the node', async () => {
      await start()
      await admin.json('POST', '/apis', { name: 'a', request_host: 'a.com', upstream_url })
      await admin.json('POST', '/apis/a/plugins', { name: 'key-auth' })
      const { status, body } = await admin.get('/')
      expect(status).to.equal(200)
      expect(body).to.deep.include({
        tagline: 'Welcome to kong',
        version: '0.8.3',
        troop: { version: packageVersion() },
        hostname: 'gw-1',
        configuration: { admin_api_listen: '127.0.0.1:8001', postgres: { password: '******' } },
      })
      expect(body.timers).to.have.keys('running', 'pending')
      expect(body.lua_version).to.be.a('string')
      expect(body.plugins.available_on_server).to.deep.equal(samplePlugins.map(({ name }) => name))
      expect(body.plugins.enabled_in_cluster).to.deep.equal(['key-auth'])
    })

    it('sends arrays for empty lists', async () => {
      await start({ plugins: [] })
      expect((await admin.get('/')).body.plugins).to.deep.equal({
        available_on_server: [],
        enabled_in_cluster: [],
      })
    })

    it('leaves no rejection unhandled, which would stop the node, if the datastore is unreachable', async () => {
      const away = new DatastoreAway(new Error('refused'))
      await start({ countNodes: () => Promise.reject(away) })
      store.failure = away
      expect((await admin.get('/status')).status).to.equal(503)
    })

    it('counts connections and entities, including those of plugins', async () => {
      await start()
      await admin.json('POST', '/consumers', { username: 'bob' })
      const { body } = await admin.get('/status')
      expect(body).to.have.keys('server', 'database')
      expect(body.database).to.deep.equal({
        apis: 0,
        consumers: 1,
        plugins: 0,
        keyauth_credentials: 0,
        ratelimiting_metrics: 0,
        nodes: 1,
      })
      const counters = ['active', 'reading', 'writing', 'waiting', 'accepted', 'handled'].map(
        (n) => `connections_${n}`,
      )
      expect(body.server).to.have.keys(...counters, 'total_requests')
    })
  })

  describe('/cache', () => {
    const api: Row = {
      id: '1',
      created_at: 0,
      name: 'a',
      request_host: 'a.com',
      request_path: null,
      upstream_url,
    }
    const wildcard: Row = { ...api, request_host: '*.b-c.com', request_path: '/b.c' }
    const path: Row = { ...api, request_host: null, request_path: '/b.c/longer' }
    const cache: ApiCache = {
      read: () => undefined,
      apis: () => [api, wildcard, path],
      drop() {},
      purge() {},
    }

    it("shows the router's APIs in the format of 0.8", async () => {
      await start({ cache })
      const { request_path: _, ...shown } = api
      const { body } = await admin.get('/cache/ALL_APIS_BY_DIC')
      expect(body.by_dns).to.deep.equal({ 'a.com': shown })
      expect(body.wildcard_dns_arr).to.deep.equal([{ pattern: '^.+%.b%-c%.com$', api: wildcard }])
      expect(body.request_path_arr.map(({ request_path }: Row) => request_path)).to.deep.equal([
        '/b.c/longer',
        '/b.c',
      ])
      expect(body.request_path_arr[1]).to.deep.equal({
        request_path: '/b.c',
        strip_request_path_pattern: '/b%.c',
        api: wildcard,
      })
    })

    it('responds with 404 while the router is not loaded', async () => {
      await start({ cache: { ...cache, apis: () => undefined } })
      expect((await admin.get('/cache/ALL_APIS_BY_DIC')).status).to.equal(404)
    })
  })
})
