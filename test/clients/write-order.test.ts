// Clients give up on a write while commits stall, and then write the same entity again. The later write must
// win. TEST_RELEASE chooses the commit of the nodes.
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import pg from 'pg'
import type { JsonObject } from '../../src/base/json.ts'
import { lockKeyOf } from '../../src/datastore/postgres/write-transaction.ts'
import { subjectOf } from '../../src/model/tables/subjects.ts'
import { NodeProcess, patientCluster, type TestResponse } from '../support/node/node-process.ts'
import { untilAllNodesCounted } from '../support/node/recovery.ts'
import { checkOutRelease } from '../support/node/released-checkout.ts'
import { DebianPostgres, requirePostgres } from '../support/programs/debian-postgres.ts'
import { Nginx } from '../support/programs/nginx.ts'
import { requireProgram } from '../support/programs/program.ts'
import { until } from '../support/wait.ts'

type Method = 'POST' | 'PUT' | 'PATCH' | 'DELETE'
/** `hasty` has a short `query_timeout`, and `nginx` forwards to `one`. */
type Node = 'one' | 'other' | 'hasty' | 'nginx'
type Request = readonly [path: string, body?: JsonObject]

interface Entity {
  readonly id: string
  readonly key: string
}

/** One way to write an entity. Each write stores a label, which identifies the write that won. */
interface Api {
  readonly listener: 'gatewayAdmin' | 'admin'
  readonly methods: readonly Method[]
  readonly request: (method: Method, entity: Entity, label: string) => Request
  readonly table: string
  /** The select list for `key` and `label`. */
  readonly labels: string
}

const ada = crypto.randomUUID()
const methods = ['POST', 'PUT', 'PATCH', 'DELETE'] as const

const keysAt = (list: string, by: keyof Entity): Api => ({
  listener: 'gatewayAdmin',
  methods,
  request(method, entity, label) {
    const path = method === 'POST' ? list : `${list}/${entity[by]}`
    const whole = method !== 'PATCH' && { ...entity, consumer: { id: ada } }
    return method === 'DELETE' ? [path] : [path, { ...whole, tags: [label] }]
  },
  table: 'gateway_keyauth_credentials',
  labels: 'key, tags ->> 0 as label',
})
const keysById = keysAt('/key-auths', 'id')
const keysOfAda = keysAt('/consumers/ada/key-auth', 'key')

const kong08Consumers: Api = {
  listener: 'admin',
  methods: ['PUT', 'PATCH', 'DELETE'],
  request(method, { id, key }, label) {
    const values = { custom_id: `${label} ${key}` }
    if (method === 'PUT') return ['/consumers', { id, username: key, created_at: 1000, ...values }]
    return method === 'PATCH' ? [`/consumers/${id}`, values] : [`/consumers/${id}`]
  },
  table: 'consumers',
  labels: `username as key, split_part(custom_id, ' ', 1) as label`,
}

const memos: Api = {
  listener: 'gatewayAdmin',
  methods: ['POST', 'PATCH', 'DELETE'],
  request: (method, { key }, label) => [
    `/memo-pad/${key}`,
    method === 'DELETE' ? {} : { consumer: ada, label },
  ],
  table: 'memos',
  labels: 'code as key, label',
}

interface Trial {
  readonly stall: keyof typeof stalls
  /** The APIs of the abandoned writes and of the later ones. */
  readonly apis: readonly [Api, Api]
  /** The nodes of the abandoned attempts, in their order, and then the node of the later write. */
  readonly nodes: readonly Node[]
}

let primary: DebianPostgres
let standby: DebianPostgres
let psql: pg.Client

/** Each returns the function that ends the stall. */
const stalls = {
  async 'the log is locked'() {
    await psql.query(`select pg_advisory_lock(hashtextextended('troop:public', 0))`)
    return () => psql.query('select pg_advisory_unlock_all()')
  },
  async 'the synchronous standby is down'() {
    await standby.stop()
    return () => standby.start()
  },
}

describe('a write that follows an abandoned one', () => {
  const resources = new AsyncDisposableStack()
  let nodes: Record<'one' | 'other' | 'hasty', NodeProcess>
  let nginx: Nginx

  before(async function () {
    const keep = <T extends { remove(): Promise<void> }>(made: T) =>
      resources.adopt(made, () => made.remove())
    primary = keep(await DebianPostgres.primary(requirePostgres(this)))
    standby = keep(await primary.makeStandby())
    await primary.query(`alter system set synchronous_standby_names = '*'`)
    await primary.query('select pg_reload_conf()')
    const address = {
      host: '127.0.0.1',
      port: primary.port,
      user: 'troop',
      password: 'secret',
      database: 'postgres',
    }
    psql = resources.adopt(new pg.Client(address), (client) => client.end())
    await psql.connect()
    const { TEST_RELEASE } = process.env
    const how = TEST_RELEASE ? { checkout: keep(await checkOutRelease(this, TEST_RELEASE)).dir } : {}
    const custom_plugins = [fileURLToPath(new URL('../support/plugins/memo-pad.ts', import.meta.url))]
    const start = async (query_timeout: string) => {
      const postgres = { ...address, pool_size: 45, connect_timeout: '30s', query_timeout }
      return keep(
        await NodeProcess.start(address, { postgres, cluster: patientCluster, custom_plugins }, how),
      )
    }
    nodes = { one: await start('60s'), other: await start('60s'), hasty: await start('2s') }
    await untilAllNodesCounted(Object.values(nodes))
    await nodes.one.askGateway('POST', '/consumers', { id: ada, username: 'ada' })
    await nodes.one.askGateway('POST', '/routes', { paths: ['/'] })
    await nodes.one.askGateway('POST', '/plugins', { name: 'key-auth' })
    await nodes.one.askGateway('POST', '/plugins', {
      name: 'request-termination',
      config: { status_code: 200 },
    })
    nginx = await Nginx.start(
      requireProgram(this, 'nginx'),
      ({ port }) => `server {
        listen 127.0.0.1:${port};
        location / { proxy_ignore_client_abort on; proxy_pass ${nodes.one.gatewayAdmin}; }
      }`,
    )
    resources.defer(() => nginx.stop())
  })
  after(() => resources.disposeAsync())

  async function send(
    node: Node,
    api: Api,
    [method, entity, label]: Parameters<Api['request']>,
    signal?: AbortSignal,
  ): Promise<Pick<TestResponse, 'status' | 'text'>> {
    const [path, body] = api.request(method, entity, label)
    const response = await fetch(`${node === 'nginx' ? nginx.url : nodes[node][api.listener]}${path}`, {
      method,
      ...(body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }),
      ...(signal && { signal }),
    })
    return { status: response.status, text: await response.text() }
  }

  /** The order of a write is only promised once it has reached Postgres. */
  async function untilLocked({ table }: Api, { id, key }: Entity): Promise<void> {
    const keys = [id, key].map((value) => lockKeyOf(subjectOf({ name: table }, value)))
    const locks = 'select from pg_locks where (classid::bigint << 32 | objid::bigint) = any($1)'
    await until(async () => (await psql.query(locks, [keys])).rows.length > 0)
  }

  /** Waits until the nodes respond promptly, and no transaction has made progress for 600 ms. */
  async function untilStill(): Promise<void> {
    const moving = `select from pg_stat_activity where backend_type = 'client backend' and pid <> pg_backend_pid()
      and pid in (select pid from pg_locks where locktype = 'advisory' and granted)
      and state_change > clock_timestamp() - interval '600 ms'`
    let stillSince = performance.now()
    await until(async () => {
      const asked = performance.now()
      await Promise.all(Object.values(nodes).map((node) => node.askGateway('GET', '/consumers/ada')))
      if ((await psql.query(moving)).rowCount || performance.now() - asked > 300) stillSince = Number.NaN
      else stillSince ||= performance.now()
      return performance.now() - stillSince > 300
    })
  }

  async function run({ stall, apis: [firstApi, lastApi], nodes: way }: Trial): Promise<void> {
    // The first case gets the commit that stalls, so it is a create that is followed by a DELETE.
    const lastMethods = lastApi.methods.filter((method) => method !== 'POST').toReversed()
    const cases = firstApi.methods.flatMap((first) =>
      lastMethods.flatMap((last) =>
        [false, true].map((exists) => ({
          title: `${first}, then ${last}, of an entity that ${exists ? 'exists' : 'is new'}`,
          entity: { id: crypto.randomUUID(), key: `key-${crypto.randomUUID()}` },
          first,
          last,
          exists,
        })),
      ),
    )
    for (const { entity, exists } of cases)
      if (exists) await send('one', firstApi, [firstApi.methods[0] as Method, entity, 'old'])
    const [firstNode, lastNode] = [way[0], way.at(-1)] as [Node, Node]

    const endStall = await stalls[stall]()
    // Writes share commits only while another one is under way.
    await psql.query('select pg_advisory_lock($1)', [lockKeyOf('/consumers/bo')])
    const company = nodes[firstNode === 'nginx' ? 'one' : firstNode].askGateway('PUT', '/consumers/bo', {})
    let answers: Promise<Pick<TestResponse, 'status' | 'text'>>[]
    try {
      await until(async () => (await psql.query('select from pg_locks where not granted')).rowCount === 1)
      for (const node of way.slice(0, -1)) {
        const client = new AbortController()
        const abandoned = cases.map(({ first, entity }) =>
          send(node, firstApi, [first, entity, 'abandoned'], client.signal).catch(() => undefined),
        )
        if (node === 'hasty') await Promise.all(abandoned)
        else {
          // A write that changes nothing releases its locks at once.
          const changes = cases.filter(({ first, exists }) => exists === (first !== 'POST'))
          for (const { entity } of changes) await untilLocked(firstApi, entity)
          await untilStill()
        }
        client.abort()
      }
      answers = cases.map(({ last, entity }) => send(lastNode, lastApi, [last, entity, 'last']))
      await untilStill()
    } finally {
      await endStall()
      await psql.query('select pg_advisory_unlock_all()')
    }
    const statuses = (await Promise.all(answers)).map(({ status }) => status)
    await company
    await untilStill()

    const { rows } = await psql.query(`select ${lastApi.labels} from ${lastApi.table}`)
    const labels = new Map(rows.map(({ key, label }) => [key, label]))
    const wrong: string[] = []
    for (const [i, { title, last, entity }] of cases.entries()) {
      const status = statuses[i] as number
      const expected = status === 404 || last === 'DELETE' ? undefined : 'last'
      const label = labels.get(entity.key)
      if (label !== expected || (status >= 300 && status !== 404)) wrong.push(`${title}: ${status}, ${label}`)
      else if (last === 'DELETE' && (await nodes.other.call(`/?apikey=${entity.key}`)).status !== 401)
        wrong.push(`${title}: the key still works`)
    }
    expect(wrong).to.deep.equal([])
  }

  const trials: Record<string, Omit<Trial, 'stall'>> = {
    'on the same node': { apis: [keysById, keysById], nodes: ['one', 'one'] },
    'on another node': { apis: [keysOfAda, keysOfAda], nodes: ['one', 'other'] },
    'behind nginx': { apis: [keysById, keysById], nodes: ['nginx', 'other'] },
    'after an unknown outcome': { apis: [keysById, keysById], nodes: ['hasty', 'other'] },
    'after a retry that was abandoned too': { apis: [keysById, keysById], nodes: ['one', 'other', 'one'] },
    'by another path': { apis: [keysOfAda, keysById], nodes: ['one', 'other'] },
    "in Kong 0.8's Admin API": { apis: [kong08Consumers, kong08Consumers], nodes: ['one', 'other'] },
    'if a plugin makes both': { apis: [memos, memos], nodes: ['one', 'other'] },
  }
  for (const [title, trial] of Object.entries(trials))
    for (const stall of Object.keys(stalls) as Trial['stall'][])
      it(`wins ${title}, while ${stall}`, () => run({ ...trial, stall }))
})
