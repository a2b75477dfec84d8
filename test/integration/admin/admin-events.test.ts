// GET /cluster/events: the log, as pages and as a stream, through a real listener on a real log.

import { connect } from 'node:net'
import { expect } from 'chai'
import type { GatewayAdminOptions } from '../../../src/admin/kong3/admin.ts'
import { AdminServer } from '../../../src/admin/listeners/admin-server.ts'
import { EventStreams, streamLimits } from '../../../src/admin/server/event-streams.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { DatastoreAway } from '../../../src/datastore/postgres/errors.ts'
import { gatewayPluginOptions } from '../../../src/node/host/admin-plugins.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import { EventClient } from '../../support/admin/event-client.ts'
import { type EventNode, startEventNode } from '../../support/admin/event-node.ts'
import { adminSetup, type Reply } from '../../support/admin/test-admin.ts'
import { fairClock } from '../../support/base/fair-clock.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { eventually, nextEvent, until } from '../../support/wait.ts'

const service = { name: 'a', host: 'a.com', path: '/a' }

const vault = definePlugin({
  name: 'vault',
  phases: {},
  config: {
    url: { type: 'string' },
    token: { type: 'string', secret: true },
    login: {
      type: 'table',
      fields: { user: { type: 'string' }, password: { type: 'string', secret: true } },
    },
  },
})

/** `updated_at` changes only if a new second has begun. */
const changedIn = ({ changed }: { changed: string[] }) => changed.filter((name) => name !== 'updated_at')

describe('/cluster/events', () => {
  let test: TestDatabase
  let running: EventNode
  /** The head of the log (its newest position) before a test has written anything. */
  let base: number
  const clients: EventClient[] = []

  const start = async (options: Partial<GatewayAdminOptions> = {}) => {
    running = await startEventNode(test, { ...gatewayPluginOptions([vault]), ...options })
    base = running.feed.applied().position
  }

  beforeEach(async () => {
    test = await testDatabase()
  })

  afterEach(async () => {
    for (const client of clients.splice(0)) client.cut()
    await running.stop()
    await test.drop()
  })

  const admin = () => running.admin
  const get = (query = '') => admin().get(`/cluster/events${query}`)
  const positions = ({ body }: Reply) =>
    body.data.map(({ position }: { position: number }) => position - base)
  const addConsumers = (...names: string[]) =>
    test.query('insert into gateway_consumers (username) select unnest($1::text[])', [names])
  const listen = async (query = '', headers: Record<string, string> = {}, origin = admin().origin) => {
    const client = await EventClient.open(`${origin}/cluster/events${query}`, headers)
    clients.push(client)
    return client
  }

  describe('as pages', () => {
    it('lists changes, oldest first, with time, actor and transaction', async () => {
      await start()
      const made = await admin().json('POST', '/services', service)
      await admin().json('PATCH', '/services/a', { path: '/b' })
      await addConsumers('x', 'y')
      const { status, body } = await get(`?since=${base}`)
      expect(status).to.equal(200)
      // Events leave out the columns that are not set.
      const row = Object.fromEntries(Object.entries(made.body).filter(([, value]) => value !== null))
      const [created, updated, , last] = body.data
      const { at, ...rest } = created
      expect(at).to.be.closeTo(Date.now(), 60_000)
      expect(rest).to.deep.equal({
        position: base + 1,
        first: base + 1,
        entity: 'gateway_services',
        operation: 'create',
        schema: 1,
        actor: 'admin-api 127.0.0.1',
        old: null,
        new: row,
      })
      expect([updated.old, changedIn(updated)]).to.deep.equal([row, ['path']])
      expect(last).to.deep.include({ position: base + 4, first: base + 3, actor: null })
      expect(body).to.include({ head: base + 4, first_kept: 0 })
      expect(body).not.to.have.any.keys('next', 'pruned')
    })

    it('starts a page of events with the genesis event by default @slow', async () => {
      await start()
      const { body } = await get('?size=1')
      expect(body.data).to.have.length(1)
      expect(body.data[0]).to.include({ position: 0, entity: 'log', operation: 'genesis' })
    })

    it('links to the next page of events with the same filters @slow', async () => {
      await start()
      await addConsumers('a', 'b', 'c', 'd', 'e')
      await test.query(`update gateway_consumers set custom_id = username`)
      const seen: number[] = []
      let next: string | undefined = `?since=${base + 1}&size=2&entity=gateway_consumers&operation=create`
      let pages = 0
      for (; next !== undefined; pages++) {
        const reply: Reply = await get(next)
        seen.push(...positions(reply))
        next = reply.body.next && new URL(reply.body.next).search
      }
      expect(seen).to.deep.equal([2, 3, 4, 5])
      expect(pages).to.equal(3)
      const { body } = await get(`?since=${base + 1}&size=2&entity=gateway_consumers&operation=create`)
      expect(body.next).to.equal(
        `${admin().origin}/cluster/events?since=${base + 3}&size=2&entity=gateway_consumers&operation=create`,
      )
    })

    it('reports first and last position of the log, and whether requested events were pruned @slow', async () => {
      await start()
      await addConsumers('a', 'b', 'c')
      await test.query('delete from events where position < $1', [base + 2])
      const ends = { head: base + 3, first_kept: base + 2 }
      expect((await get('?size=0')).body).to.deep.equal({ data: [], ...ends })
      expect((await get('?since=0')).body).to.include({ ...ends, pruned: true })
      expect(positions(await get('?since=0'))).to.deep.equal([2, 3])
      expect((await get(`?since=${base + 1}`)).body).not.to.have.property('pruned')
      expect((await get()).body).not.to.have.property('pruned')
    })

    it('rejects unknown and malformed event parameters with their name and value @slow', async () => {
      await start()
      for (const [query, body] of [
        ['since=x', { since: 'since is not a whole number from 0: "x"' }],
        ['size=1001', { size: 'size is not a whole number from 0 to 1000: "1001"' }],
        ['operation=drop', undefined],
        ['entity=service', undefined],
        ['order=desc', { order: 'unknown field' }],
      ] as const) {
        const reply = await get(`?${query}`)
        expect(reply.status, query).to.equal(400)
        if (body) expect(reply.body).to.deep.equal(body)
      }
      expect((await get('?entity=service')).body.entity).to.match(
        /^"service" is not allowed\. Allowed values are: .*"gateway_routes", .*"nodes", "log"$/,
      )
    })

    it('responds to a request for events with 503 while the datastore is unreachable @slow', async () => {
      await start()
      const read = () => Promise.reject(new DatastoreAway(new Error('refused')))
      const other = await startEventNode(test, { log: { ...admin().options.log, read } })
      const reply = await other.admin.get('/cluster/events')
      await other.stop()
      expect(reply.status).to.equal(503)
    })

    it("accepts the event reports of 0.8's agents, and no other methods @slow", async () => {
      await start()
      const event = await admin().json('POST', '/cluster/events', { type: 'CREATED', collection: 'apis' })
      expect([event.status, event.text]).to.deep.equal([200, ''])
      expect((await admin().form('POST', '/cluster/events', '')).status).to.equal(200)
      expect(event.headers.get('content-type')).to.equal('application/json; charset=utf-8')
      expect((await admin().fetch('HEAD', '/cluster/events')).status).to.equal(200)
      expect((await admin().delete('/cluster/events')).status).to.equal(405)
    })
  })

  describe('redaction', () => {
    it('masks every secret in events, and lists it as changed', async () => {
      await start()
      const json = (method: string, path: string, body: object) =>
        admin().json(method, path, body as Record<string, string>)
      await json('POST', '/services', service)
      await json('POST', '/consumers', { username: 'bob' })
      const key = await json('POST', '/consumers/bob/key-auth', { key: 'pass-1' })
      expect(key.body.key, 'a reply shows the key').to.equal('pass-1')
      await json('PATCH', `/consumers/bob/key-auth/${key.body.id}`, { key: 'pass-2' })
      await admin().delete(`/consumers/bob/key-auth/${key.body.id}`)
      const config = { url: 'u', token: 'pass-3', login: { user: 'me', password: 'pass-4' } }
      const plugin = await json('POST', '/services/a/plugins', { name: 'vault', config })
      await json('PATCH', `/services/a/plugins/${plugin.body.id}`, {
        config: { login: { password: 'pass-5' } },
      })
      // What this node does not know: a plugin, a table, a newer version of a table.
      await test.query(
        `insert into gateway_plugins (name, protocols, config) values ('other', '[]', '{"token": "pass-6"}')`,
      )
      await test.query(`create table others (id uuid primary key, secret text)`)
      await test.query(`select log_changes('others'::regclass)`)
      await test.query(`insert into others values (gen_random_uuid(), 'pass-7')`)
      await test.query(`select log_changes('gateway_consumers'::regclass, 2)`)
      await test.query(`update gateway_consumers set custom_id = 'pass-8'`)

      const stream = await listen(`?since=${base}`)
      const page = await get(`?since=${base}`)
      await stream.reaches(page.body.head)
      const singles = await Promise.all(
        page.body.data.map(({ position }: { position: number }) => get(`?since=${position - 1}&size=1`)),
      )
      for (const text of [page.text, stream.text, ...singles.map((single) => single.text)]) {
        expect(text).not.to.include('pass-')
        expect(text.length).to.be.greaterThan(100)
      }
      expect(stream.events.map(({ data }) => data)).to.deep.equal(page.body.data)

      const of = (entity: string, operation: string) =>
        page.body.data.find(
          (event: { entity: string; operation: string }) =>
            event.entity === entity && event.operation === operation,
        )
      const masked = {
        id: key.body.id,
        created_at: key.body.created_at,
        consumer: key.body.consumer.id,
        key: '******',
      }
      expect(of('gateway_keyauth_credentials', 'update')).to.deep.include({
        changed: ['key'],
        old: masked,
        new: masked,
      })
      expect(changedIn(of('gateway_plugins', 'update'))).to.deep.equal(['config'])
      expect(of('gateway_plugins', 'update').new.config).to.deep.equal({
        url: 'u',
        token: '******',
        login: { user: 'me', password: '******' },
      })
      expect(of('others', 'create').new).to.include({ secret: '******' })
      expect(of('gateway_consumers', 'update')).to.deep.include({ schema: 2, changed: ['custom_id'] })
    })

    it('lists nodes that joined and left', async () => {
      await start()
      await test.query(
        `insert into nodes (name, cluster_listening_address, status, ttl_on_failure, version)
         values ('gw-1', '10.0.0.1:7946', 'alive', 60, '1')`,
      )
      await test.query(`update nodes set status = 'left'`)
      const { body } = await get('?entity=nodes')
      const node = { name: 'gw-1', address: '10.0.0.1:7946', status: 'alive', life: base + 1 }
      expect(body.data[0].new).to.deep.equal(node)
      expect(body.data[1]).to.deep.include({
        changed: ['status'],
        old: node,
        new: { ...node, status: 'left' },
      })
    })
  })

  describe('as stream', () => {
    it('starts an event stream with the next change', async () => {
      await start()
      await addConsumers('before')
      await until(() => running.feed.applied().position === base + 1)
      const client = await listen()
      expect(client.response.statusCode).to.equal(200)
      expect(client.response.headers).to.include({
        'content-type': 'text/event-stream; charset=utf-8',
        'cache-control': 'no-cache',
        connection: 'close',
      })
      await client.reaches(base + 1)
      await addConsumers('a', 'b')
      await client.reaches(base + 3)
      expect(client.positions()).to.deep.equal([base + 2, base + 3])
      const { body } = await get(`?since=${base + 1}`)
      expect(client.events.map(({ data }) => data)).to.deep.equal(body.data)
    })

    it('resumes an event stream at Last-Event-ID, also if the URL has another position @slow', async () => {
      await start()
      await addConsumers('a', 'b', 'c')
      await until(() => running.feed.applied().position === base + 3)
      const byUrl = await listen(`?since=${base + 1}`)
      const byHeader = await listen(`?since=${base + 1}`, { 'last-event-id': String(base + 2) })
      await byUrl.reaches(base + 3)
      await byHeader.reaches(base + 3)
      expect(byUrl.positions()).to.deep.equal([base + 2, base + 3])
      expect(byHeader.positions()).to.deep.equal([base + 3])
      const wrong = await listen('', { 'last-event-id': 'x' })
      expect(wrong.response.statusCode).to.equal(400)
      await wrong.ended()
      expect(wrong.text).to.equal('{"Last-Event-ID":"Last-Event-ID is not a whole number from 0: \\"x\\""}\n')
    })

    it('streams every event once and in order, under concurrent writes and reconnects @slow', async () => {
      await start()
      const early = await listen()
      const late: EventClient[] = []
      const writers = Array.from({ length: 8 }, async (_, w) => {
        for (let i = 0; i < 25; i++) {
          await addConsumers(`w${w}-${i}`, `W${w}-${i}`)
          if (i % 5 === 0) late.push(await listen(`?since=${base}`))
        }
      })
      await Promise.all(writers)
      const expected = Array.from({ length: 400 }, (_, i) => base + 1 + i)
      for (const client of [early, ...late]) {
        await client.reaches(base + 400)
        expect(client.positions()).to.deep.equal(expected)
      }
    })

    it('streams a transaction of ten thousand rows completely @slow', async () => {
      await start()
      const client = await listen()
      await test.query(
        `insert into gateway_consumers (username) select 'n' || n from generate_series(1, 10000) n`,
      )
      await client.reaches(base + 10_000)
      expect(client.positions()).to.deep.equal(Array.from({ length: 10_000 }, (_, i) => base + 1 + i))
    })

    it('filters streamed events @slow', async () => {
      await start()
      const client = await listen('?entity=gateway_services&operation=delete')
      await addConsumers('a')
      await admin().json('POST', '/services', service)
      await admin().delete('/services/a')
      await client.reaches(base + 3)
      expect(client.positions()).to.deep.equal([base + 3])
      expect((await listen('?entity=service')).response.statusCode).to.equal(400)
    })

    it('streams a reset when the history has changed, and continues with the new one @slow', async () => {
      await start()
      const client = await listen()
      await addConsumers('one')
      await client.reaches(base + 1)
      await test.query(`begin; alter table events disable trigger refuse_hole;
        delete from events where position = (select max(position) from events);
        alter table events enable always trigger refuse_hole;
        insert into gateway_consumers (username) values ('another'); commit`)
      await eventually(() => expect(client.events.length).to.equal(2))
      expect(client.events[1]).to.deep.equal({
        id: base + 1,
        name: 'reset',
        data: { position: base + 1, reason: 'other-history' },
      })
      await addConsumers('next')
      await client.reaches(base + 2)
      expect(client.events[2]?.data.new.username).to.equal('next')
    })

    it('streams a reset when events were pruned, and continues with the oldest one kept @slow', async () => {
      await start()
      await addConsumers('a', 'b', 'c')
      await test.query('delete from events where position < $1', [base + 3])
      await until(() => running.feed.applied().position === base + 3)
      const client = await listen('?since=0')
      await client.reaches(base + 3)
      expect(client.events.map(({ id, name }) => [id - base, name])).to.deep.equal([
        [2, 'reset'],
        [3, 'change'],
      ])
    })

    it('streams events that make nodes reload @slow', async () => {
      await start()
      const client = await listen()
      await test.query(`select append_event('log', 'reset', null, null, 1)`)
      await client.reaches(base + 1)
      await addConsumers('after')
      await client.reaches(base + 2)
      expect(client.events.map(({ name, data }) => [name, data.operation])).to.deep.equal([
        ['change', 'reset'],
        ['change', 'create'],
      ])
    })

    it('streams events only if the Accept header asks for it @slow', async () => {
      await start()
      const typeFor = async (accept: string) => {
        const client = await listen('', { accept })
        client.cut()
        return client.response.headers['content-type']
      }
      for (const accept of ['*/*', 'application/json', 'text/html, */*;q=0.8', 'image/png']) {
        expect(await typeFor(accept), accept).to.equal('application/json; charset=utf-8')
      }
      for (const accept of ['text/event-stream', 'text/event-stream, application/json;q=0.5']) {
        expect(await typeFor(accept), accept).to.equal('text/event-stream; charset=utf-8')
      }
      const head = await admin().fetch('HEAD', '/cluster/events', {
        headers: { accept: 'text/event-stream' },
      })
      expect(head.headers.get('content-type')).to.equal('application/json; charset=utf-8')
      expect(head.headers.get('vary')).to.equal('Origin, Accept')
    })

    it('rejects an event stream without a token', async () => {
      await start({ tokens: ['t'] })
      const statusFor = async (headers: Record<string, string>) =>
        (await listen('', { authorization: 'Bearer t', ...headers })).response.statusCode
      expect(await statusFor({ authorization: 'Bearer x' })).to.equal(401)
      expect(await statusFor({ origin: 'http://evil.com' })).to.equal(403)
      expect(await statusFor({ authorization: 'Bearer x', host: 'evil.com' })).to.equal(403)
      expect(await statusFor({})).to.equal(200)
      expect((await get()).status).to.equal(401)
    })

    it('rejects event streams above the maximum until one has ended', async () => {
      const streams = new EventStreams(
        { clock: systemClock, logger: silentLogger },
        { ...streamLimits, streamsMax: 2 },
      )
      await start({ streams })
      const [first] = [await listen(), await listen()]
      const refused = await listen()
      expect(refused.response.statusCode).to.equal(503)
      expect(refused.response.headers['retry-after']).to.equal('5')
      await refused.ended()
      expect(refused.text).to.equal('{"message":"Too many event streams: 2 are open"}\n')
      first.cut()
      await until(async () => (await listen()).response.statusCode === 200)
    })

    it('closes an event stream, with a log line, if the client does not read @slow', async () => {
      const warned: unknown[] = []
      const logger = {
        ...silentLogger,
        warn: (sentence: string, fields?: object) => void warned.push({ sentence, ...fields }),
      }
      const times = { heartbeatMs: 50, stallMs: 1000 }
      await start({
        streams: new EventStreams({ clock: fairClock, logger }, { ...streamLimits, ...times }),
      })
      const socket = connect(Number(new URL(admin().origin).port), '127.0.0.1').pause()
      await nextEvent(socket, 'connect')
      socket.write('GET /cluster/events HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n')
      // More than the socket buffers hold. A client that reads is not affected.
      await test.query('alter table gateway_consumers drop constraint gateway_consumers_username_key')
      const reader = await listen()
      for (let head = base; warned.length === 0; head += 4) {
        await test.query(
          `insert into gateway_consumers (username) select repeat('a', 1000000) from generate_series(1, 4)`,
        )
        await reader.reaches(head + 4)
      }
      socket.resume()
      socket.on('error', () => {})
      await nextEvent(socket, 'close')
      expect(warned).to.deep.equal([
        {
          sentence: 'event stream closed: client does not read',
          client: '127.0.0.1',
          stallMs: 1000,
        },
      ])
      const { head } = (await get('?size=0')).body
      await reader.reaches(head)
      expect(reader.positions()).to.deep.equal(Array.from({ length: head - base }, (_, i) => base + 1 + i))
    })
  })

  describe('as stream, while its node changes', () => {
    let server: AdminServer
    let origin: string

    beforeEach(async () => {
      await start()
      const { streams: _, ...setup } = admin().options
      server = new AdminServer(adminSetup({ ...setup, tokens: ['t'] }))
      const { host, port } = await server.start({ host: '127.0.0.1', port: 0 })
      origin = `http://${host}:${port}`
    })

    const open = () => listen('', { authorization: 'Bearer t' }, origin)
    const reload = (tokens: readonly string[]) => server.reload(adminSetup({ ...admin().options, tokens }))

    it('continues an event stream after a reload @slow', async () => {
      const client = await open()
      reload(['t'])
      await addConsumers('a')
      await client.reaches(base + 1)
      expect(client.positions()).to.deep.equal([base + 1])
      await server.stop()
    })

    it('ends event streams after a change of tokens, so that clients have to reconnect @slow', async () => {
      const client = await open()
      reload(['other'])
      await client.ended()
      expect((await open()).response.statusCode).to.equal(401)
      await server.stop()
    })

    it('ends event streams at once when the node stops', async () => {
      const client = await open()
      const startedAt = fairClock.monotonic()
      await server.stop()
      expect(fairClock.monotonic() - startedAt).to.be.lessThan(1500)
      await client.ended()
      expect(client.response.complete).to.equal(true)
    })
  })
})
