// Activations on two nodes with a read replica, while clients use credentials and administrators change them.
import { expect } from 'chai'
import pg from 'pg'
import { type Ask, adminClientOf, filesOf } from '../../support/admin/users.ts'
import { type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { startStandby } from '../../support/datastore/standby.ts'
import { testKey } from '../../support/node/keyring.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { type NodeProcess, patientPostgres, type TestResponse } from '../../support/node/node-process.ts'
import { untilAllNodesCounted } from '../../support/node/recovery.ts'
import { retryUntil, until } from '../../support/wait.ts'

const [first, second] = [testKey('first'), testKey('second')]
const client = { client_id: 'app', client_secret: 'secret-of-app' }

type Headers = Record<string, string>

/** Returns the headers of a new credential, and a function that revokes it. */
type Issue = (
  node: NodeProcess,
  name: string,
) => Promise<[Headers, (node: NodeProcess) => Promise<TestResponse>]>

function expectStatus(answer: TestResponse, status: number): TestResponse {
  expect(answer.status, answer.text).to.equal(status)
  return answer
}

/** By the path of the route that takes them. */
const issuers: Readonly<Record<string, Issue>> = {
  '/keyed': async (node, key) => {
    const add = () => node.askGateway('POST', '/consumers/ann/key-auth', { key })
    expectStatus(await add(), 201)
    expectStatus(await add(), 409)
    return [{ apikey: key }, (other) => other.askGateway('DELETE', `/key-auths/${key}`)]
  },
  '/oauth': async (node) => {
    const body = new URLSearchParams({ ...client, grant_type: 'client_credentials' })
    const init = { method: 'POST', body, headers: { 'x-forwarded-proto': 'https' } }
    const token = expectStatus(await node.call('/oauth/oauth2/token', init), 200).body.access_token
    return [
      { authorization: `Bearer ${token}` },
      (other) => other.askGateway('DELETE', `/oauth2_tokens/${token}`),
    ]
  },
  '/session': async (node, name) => {
    const login = expectStatus(await node.call('/session', { headers: { apikey: 'key-of-ann' } }), 200)
    const headers = { cookie: login.headers.get('set-cookie')?.split(';')[0] as string }
    // A slow activation can delay the row for longer than a login waits. Its cookie then records that the row
    // is pending, and the first request that finds the row replaces it.
    const found = await retryUntil(
      () => node.call('/session', { headers }),
      ({ status }) => status === 200,
    )
    headers.cookie = found.headers.get('set-cookie')?.split(';')[0] ?? headers.cookie
    expectStatus(await node.askGateway('POST', '/consumers', { username: `after-${name}` }), 201)
    return [headers, (other) => other.call('/session?session_logout=1', { method: 'POST', headers })]
  },
}

function configuration(url: string) {
  const grants = { enable_client_credentials: true, accept_http_if_already_terminated: true }
  const plugins = {
    keyed: [{ name: 'key-auth' }],
    oauth: [{ name: 'oauth2', config: grants }],
    session: [
      { name: 'session', config: { storage: 'kong' } },
      { name: 'key-auth', config: { anonymous: 'nobody' } },
    ],
  }
  const routes = Object.entries(plugins).map(([name, plugins]) => ({ name, paths: [`/${name}`], plugins }))
  const keyauth_credentials = ['key-of-ann', 'unused-1', 'unused-2'].map((key) => ({ key }))
  return filesOf({
    services: [{ name: 'app', url, routes }],
    consumers: [
      { username: 'ann', keyauth_credentials, oauth2_credentials: [{ name: 'app', ...client }] },
      { username: 'nobody', plugins: [{ name: 'request-termination', config: { status_code: 401 } }] },
    ],
  })
}

describe('keyring activations under traffic', () => {
  let server: TestServer
  let group: NodeGroup
  let nodes: [NodeProcess, NodeProcess]
  let ask: Ask

  const activate = (node: NodeProcess, key: string) => node.askGateway('POST', '/keyring/activate', { key })
  const statuses = (path: string, headers: Headers) =>
    Promise.all(nodes.map(async (node) => (await node.call(path, { headers })).status))
  const storedKeys = () => group.database.query('select key from gateway_keyauth_credentials order by id')
  const untilWaiting = (event: string, count: number) =>
    retryUntil(
      () => group.database.query('select from pg_stat_activity where wait_event = $1', [event]),
      ({ length }) => length >= count,
    )

  /** Holds up an activation at its last statement, when it has rewritten all tables. */
  async function holdActivations(): Promise<AsyncDisposable> {
    const session = new pg.Client({ ...group.database })
    await session.connect()
    await session.query('begin; lock table datastore_keyring in share mode')
    return { [Symbol.asyncDispose]: () => session.end() }
  }

  before(async () => {
    server = await testServer()
    group = await NodeGroup.make(await server.database())
    const { host, port, user, password, database } = group.database
    const read_url = `postgres://${user}:${password}@${host}:${await startStandby(server, 50)}/${database}`
    const postgres = {
      host,
      port,
      user,
      password,
      database,
      ...patientPostgres,
      query_timeout: '60s',
      read_url,
    }
    const settings = { postgres, trusted_ips: ['127.0.0.1'], keyring_keys: [first.text, second.text] }
    nodes = [await group.start(settings), await group.start(settings)]
    ask = adminClientOf(nodes[0], '')
    expect((await ask('POST /config/apply', configuration(group.upstream.url))).body.errors).to.deep.equal([])
    await untilAllNodesCounted(nodes)
  })
  after(async () => {
    await group?.remove()
    await server?.remove()
  })

  it('reject no valid credential, store none twice and miss no revocation', async () => {
    let isRunning = true
    const rounds = new Map(Object.keys(issuers).map((path) => [path, 0]))
    const use = async ([path, issue]: [string, Issue]) => {
      const [lasting] = await issue(nodes[0], 'lasting')
      const [revoked, revokeEarly] = await issue(nodes[0], 'revoked')
      await revokeEarly(nodes[1])
      for (let round = 0; isRunning; rounds.set(path, ++round)) {
        const [one, other] = round % 2 ? nodes : [nodes[1], nodes[0]]
        const [headers, revoke] = await issue(one, `key-${round}`)
        expect(await statuses(path, headers), `new at ${path}`).to.deep.equal([200, 200])
        expect(await statuses(path, lasting), `lasting at ${path}`).to.deep.equal([200, 200])
        expect((await revoke(other)).status, `revocation at ${path}`).to.be.oneOf([200, 204])
        expect(await statuses(path, headers), `just revoked at ${path}`).to.deep.equal([401, 401])
        expect(await statuses(path, revoked), `revoked at ${path}`).to.deep.equal([401, 401])
      }
    }
    const untilMoreRounds = () => {
      const before = new Map(rounds)
      return until(
        () => !isRunning || [...rounds].every(([path, count]) => count > Number(before.get(path)) + 1),
      )
    }
    const change = async () => {
      for (const [i, key] of ['none', first.id, second.id, 'none', second.id, first.id].entries()) {
        await untilMoreRounds()
        if (isRunning) expectStatus(await activate(nodes[i % 2] as NodeProcess, key), 200)
      }
      await untilMoreRounds()
    }
    const all = [change(), ...Object.entries(issuers).map(use)]
    await Promise.race(all).finally(() => {
      isRunning = false
    })
    await Promise.all(all)
    const keys = (await ask('GET /key-auths')).body.data.map(({ key }: { key: string }) => key)
    expect(keys).to.have.members(['key-of-ann', 'unused-1', 'unused-2', 'lasting'])
  })

  it('do not block heartbeats or lookups while more writes wait than a node has connections', async () => {
    const from = nodes.map(({ output }) => output.length)
    let activation: Promise<TestResponse>
    let writes: Promise<TestResponse>[]
    {
      await using _hold = await holdActivations()
      activation = activate(nodes[0], second.id)
      await untilWaiting('relation', 1)
      writes = nodes.flatMap((node, n) =>
        Array.from({ length: 30 }, (_, i) =>
          node.askGateway('POST', '/consumers/ann/key-auth', { key: `waiting-${n}-${i}` }),
        ),
      )
      await untilWaiting('advisory', 4)
      for (let beats = 0; beats < 2; beats++) {
        const [{ now }] = await group.database.query('select now()')
        await retryUntil(
          () => group.database.query('select from nodes where last_seen > $1', [now]),
          ({ length }) => length === 2,
        )
      }
      expect(await statuses('/keyed', { apikey: 'unused-1' })).to.deep.equal([200, 200])
      for (const node of nodes)
        expect((await node.askGateway('GET', '/health')).body.datastore).to.deep.equal({ reachable: true })
    }
    expectStatus(await activation, 200)
    const answers = await Promise.all(writes)
    expect(answers.filter(({ status }) => status !== 201 && status !== 503)).to.deep.equal([])
    const stored = (await ask('GET /key-auths')).text.match(/waiting-/g)
    expect(stored).to.have.length(answers.filter(({ status }) => status === 201).length)
    for (const [i, { output }] of nodes.entries())
      expect(output.slice(from[i])).to.not.match(
        /heartbeat not written|does not answer|is not responding|lookup not answered/,
      )
  })

  it('run one after the other when two nodes begin at once', async () => {
    let activations: Promise<TestResponse>[]
    {
      await using _hold = await holdActivations()
      activations = [activate(nodes[0], 'none')]
      await untilWaiting('relation', 1)
      activations.push(activate(nodes[1], first.id))
      await untilWaiting('advisory', 1)
    }
    for (const answer of await Promise.all(activations)) expectStatus(answer, 200)
    for (const { key } of await storedKeys()) expect(key).to.contain(first.id)
    await untilAllNodesCounted(nodes)
    expect(await statuses('/keyed', { apikey: 'unused-2' })).to.deep.equal([200, 200])
  })

  it('change nothing if their node is killed, and the next one works', async () => {
    const before = await storedKeys()
    {
      await using _hold = await holdActivations()
      const activation = activate(nodes[1], second.id).catch(() => 'lost')
      await untilWaiting('relation', 1)
      nodes[1].signal('SIGKILL')
      expect(await activation).to.equal('lost')
      await nodes[1].ended()
    }
    await nodes[1].launch()
    await untilAllNodesCounted(nodes)
    expect([await storedKeys(), (await ask('GET /keyring')).body.active]).to.deep.equal([before, first.id])
    expectStatus(await ask('DELETE /key-auths/unused-2'), 204)
    expect(await statuses('/keyed', { apikey: 'unused-2' })).to.deep.equal([401, 401])
    expectStatus(await activate(nodes[1], second.id), 200)
    for (const { key } of await storedKeys()) expect(key).to.contain(second.id)
    expect(await statuses('/keyed', { apikey: 'key-of-ann' })).to.deep.equal([200, 200])
  })
})
