// Shared commits (several writes in one transaction) on real nodes, where the writer fails before it pushes
// the change, and where the writers are data planes.
import { expect } from 'chai'
import pg from 'pg'
import type { TestDatabase } from '../../support/datastore/postgres.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { patientCluster } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { ask } from '../../support/proxy/raw-http.ts'
import { eventually, until } from '../../support/wait.ts'

const waiting = `from pg_stat_activity where datname = current_database() and wait_event = 'advisory'`

describe('a shared commit', () => {
  let releases: AsyncDisposableStack
  beforeEach(() => {
    releases = new AsyncDisposableStack()
  })
  afterEach(() => releases.disposeAsync())

  /** Returns the function that unlocks the log. */
  async function lockLog(database: TestDatabase): Promise<() => Promise<unknown>> {
    const psql = releases.adopt(new pg.Client(database), (client) => client.end())
    await psql.connect()
    await psql.query(`begin; select pg_advisory_xact_lock(hashtextextended('troop:public', 0))`)
    return () => psql.query('rollback')
  }

  const untilWaiting = (database: TestDatabase, count: number) =>
    until(async () => (await database.query(`select ${waiting}`)).length >= count)

  it('reaches the other nodes by NOTIFY if its writer is killed before the push', async () => {
    const group = releases.adopt(await NodeGroup.make(), (made) => made.remove())
    const { database } = group
    const { host, port, user, password } = database
    const postgres = { host, port, user, password, database: database.database, query_timeout: '60s' }
    const settings = { postgres, cluster: { ...patientCluster, heartbeat_interval: '60s' } }
    const [writer, other] = [await group.start(settings), await group.start(settings)]
    const listed = async (status: string) => (await other.ask('GET', `/cluster?status=${status}`)).body.total
    await until(async () => (await listed('alive')) === 2)
    await writer.askGateway('POST', '/plugins', { name: 'request-termination', config: { status_code: 200 } })
    const unlock = await lockLog(database)
    for (const [i, path] of ['/alone', '/shared'].entries()) {
      writer.askGateway('POST', '/routes', { paths: [path] }).catch(() => undefined)
      await untilWaiting(database, i + 1)
    }
    writer.signal('SIGKILL')
    await until(async () => (await listed('failed')) === 1)
    await database.query(
      `select pg_terminate_backend(pid, 10000) from (select pid ${waiting} order by xact_start limit 1) alone`,
    )
    const notified = async () =>
      Number(
        /propagation_seconds_count\{path="notify"\} (\d+)/.exec(
          (await other.ask('GET', '/metrics')).text,
        )?.[1],
      )
    const before = await notified()
    await unlock()
    await eventually(async () => expect(await notified()).to.equal(before + 1))
    const routes = (await other.askGateway('GET', '/routes')).body.data
    expect(routes.map(({ paths }: { paths: string[] }) => paths[0])).to.deep.equal(['/shared'])
    expect((await other.call('/shared')).status).to.equal(200)
  })

  it('gives a write its normal response after Postgres has resolved its deadlock', async () => {
    const group = releases.adopt(await NodeGroup.make(), (made) => made.remove())
    const node = await group.start({})
    await node.askGateway('POST', '/consumers', { username: 'ann' })
    const psql = releases.adopt(new pg.Client(group.database), (client) => client.end())
    await psql.connect()
    await psql.query(
      `begin; set local deadlock_timeout = '1min'; insert into gateway_consumers (username) values ('bo')`,
    )
    // The write holds its row, and waits for the username that the other transaction has locked.
    const answer = node.askGateway('PATCH', '/consumers/ann', { username: 'bo' })
    const blocked = `select from pg_stat_activity where datname = current_database() and wait_event = 'transactionid'`
    await until(async () => (await group.database.query(blocked)).length === 1)
    await psql.query(`update gateway_consumers set custom_id = 'a' where username = 'ann'; commit`)
    expect((await answer).status).to.equal(409)
  })

  it('does not undo the next write of a client that has given up on it', async () => {
    const group = releases.adopt(await NodeGroup.make(), (made) => made.remove())
    const { database } = group
    const { host, port, user, password } = database
    const postgres = { host, port, user, password, database: database.database, query_timeout: '60s' }
    const [first, second] = [await group.start({ postgres }), await group.start({ postgres })]
    await first.askGateway('POST', '/consumers', { username: 'ann' })
    const unlock = await lockLog(database)
    const company = first.askGateway('POST', '/consumers', { username: 'bo' })
    await untilWaiting(database, 1)
    const client = new AbortController()
    const body = new URLSearchParams({ custom_id: 'abandoned' })
    const abandoned = fetch(`${first.gatewayAdmin}/consumers/ann`, {
      method: 'PATCH',
      body,
      signal: client.signal,
    })
    const waitsLong = `select ${waiting} and query_start < now() - interval '500 ms'`
    await until(async () => (await database.query(waitsLong)).length === 2)
    client.abort()
    await abandoned.catch(() => undefined)
    const next = second.askGateway('PATCH', '/consumers/ann', { custom_id: 'next' })
    await untilWaiting(database, 3)
    await unlock()
    expect([(await company).status, (await next).status]).to.deep.equal([201, 200])
    // This write is queued after any retry of the abandoned write.
    const last = await first.askGateway('PATCH', '/consumers/ann', { tags: ['last'] })
    expect(last.body.custom_id).to.equal('next')
  })

  it('drops the writes whose clients give up while they wait for a connection', async () => {
    const group = releases.adopt(await NodeGroup.make(), (made) => made.remove())
    const { database } = group
    const { host, port, user, password } = database
    const patient = { connect_timeout: '60s', query_timeout: '60s' }
    const postgres = { host, port, user, password, database: database.database, pool_size: 2, ...patient }
    const node = await group.start({ postgres })
    const put = (name: string, signal: AbortSignal | null = null) =>
      fetch(`${node.gatewayAdmin}/consumers/${name}`, { method: 'PUT', signal }).then(
        ({ status }) => status,
        () => 'gave up',
      )
    const unlock = await lockLog(database)
    // This write takes the only connection that writes may use.
    const first = put('first')
    await untilWaiting(database, 1)
    // One of these waits in a shared commit, and the other one alone.
    const abandoned = [1, 2].map(() => put('abandoned', AbortSignal.timeout(1000)))
    const waited = put('patient')
    expect(await Promise.all(abandoned)).to.deep.equal(['gave up', 'gave up'])
    await node.askGateway('GET', '/consumers')
    await unlock()
    expect(await Promise.all([first, waited])).to.deep.equal([200, 200])
    // This write follows the abandoned ones, and would find their consumer.
    expect((await node.askGateway('PATCH', '/consumers/abandoned', { tags: ['a'] })).status).to.equal(404)
  })

  it('stores the tokens that a data plane issues concurrently, and all of them work on another data plane', async () => {
    const planes = releases.adopt(await Planes.make(), (made) => made.remove())
    const { database, upstream } = planes.group
    await database.query(`
      create table commits (id xid8);
      create function watch() returns trigger language plpgsql as $$ begin insert into commits values (pg_current_xact_id()); return null; end $$;
      create trigger watch after insert on gateway_oauth2_tokens for each row execute function watch()`)
    const carrier = await planes.startControlPlane()
    const [issuer, other] = [await planes.startDataPlane([carrier]), await planes.startDataPlane([carrier])]
    const application = { client_id: 'portal', client_secret: 'sesame' }
    await carrier.askGateway('POST', '/consumers', { username: 'portal' })
    await carrier.askGateway('POST', '/consumers/portal/oauth2', { name: 'portal', ...application })
    await carrier.askGateway('POST', '/services', { name: 'shop', url: upstream.url })
    await carrier.askGateway('POST', '/services/shop/routes', { paths: ['/'] })
    await carrier.askGateway('POST', '/plugins', {
      name: 'oauth2',
      config: { enable_client_credentials: true },
    })
    const headers = ['Host', 'localhost', 'Content-Type', 'application/json']
    const request = {
      method: 'POST',
      headers,
      body: JSON.stringify({ grant_type: 'client_credentials', ...application }),
      tls: { rejectUnauthorized: false },
    }
    const useToken = async () => {
      const issued = await ask(issuer.tlsPort, '/oauth2/token', request)
      expect(issued.status, issued.body).to.equal(200)
      const authorization = `Bearer ${JSON.parse(issued.body).access_token}`
      return (await other.call('/', { headers: { authorization } })).status
    }
    const unlock = await lockLog(database)
    const statuses = Promise.all(Array.from({ length: 20 }, useToken))
    await untilWaiting(database, 2)
    await unlock()
    expect(await statuses).to.deep.equal(Array(20).fill(200))
    const [counts] = await database.query(
      'select count(*)::int as tokens, count(distinct id)::int as commits from commits',
    )
    expect(counts?.tokens).to.equal(20)
    expect(counts?.commits).to.be.below(20)
  })
})
