// A revoked user gets nothing from any node, and commits nothing.
import { connect } from 'node:net'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import pg from 'pg'
import type { JsonObject } from '../../../../src/base/json.ts'
import { EventClient } from '../../../support/admin/event-client.ts'
import {
  type Ask,
  addUser,
  adminClientOf,
  emergencyToken,
  filesOf,
  tokenHeader,
  withUsers,
} from '../../../support/admin/users.ts'
import { TcpProxy } from '../../../support/network/tcp-proxy.ts'
import { NodeGroup } from '../../../support/node/node-group.ts'
import { NodeProcess, patientCluster, type TestResponse } from '../../../support/node/node-process.ts'
import { untilAllNodesCounted } from '../../../support/node/recovery.ts'
import { eventually, nextEvent, retryUntil, until } from '../../../support/wait.ts'

const statusesOf = (answers: readonly TestResponse[]) => answers.map(({ status }) => status)
const consumers = (prefix: string, length: number) => ({
  consumers: Array.from({ length }, (_, i) => ({ username: `${prefix}-${i}` })),
})

describe('an Admin API user on three nodes', () => {
  let group: NodeGroup
  let wire: TcpProxy
  let nodes: [NodeProcess, NodeProcess, NodeProcess]
  let root: Ask

  const everywhere = (token: string, request = 'GET /services') =>
    Promise.all(nodes.map((node) => adminClientOf(node, token)(request)))

  /** Returns the position of a revocation that all nodes have. */
  async function revoke(request: string, body?: JsonObject): Promise<number> {
    const { headers, text } = await root(request, body)
    expect(headers.get('x-troop-applied'), text).to.equal('3/3')
    return Number(headers.get('x-troop-position'))
  }

  async function eventsAfter(position: number, name: string): Promise<number> {
    const query = `select from events where position > $1 and body::jsonb ->> 'actor' = $2`
    return (await group.database.query(query, [position, `user:${name}`])).length
  }

  before(async () => {
    group = await NodeGroup.make()
    wire = await TcpProxy.to(group.database.host, group.database.port)
    const start = async () => {
      const node = await NodeProcess.start(
        { ...group.database, port: wire.port },
        { ...withUsers, cluster: patientCluster },
      )
      group.nodes.push(node)
      return node
    }
    nodes = [await start(), await start(), await start()]
    root = adminClientOf(nodes[0], emergencyToken)
    await untilAllNodesCounted(nodes, tokenHeader(emergencyToken))
  })
  after(async () => {
    await group?.remove()
    await wire?.stop()
  })

  it('is accepted on every node once it is added, and on none once it is removed, disabled or without its role', async () => {
    for (let i = 0; i < 60; i++) {
      const token = await addUser(nodes[i % 3] as NodeProcess, `u${i}`, 'admin')
      expect(statusesOf(await everywhere(token))).to.deep.equal([200, 200, 200])
      const way = Math.floor(i / 20)
      if (way === 0) await revoke(`DELETE /rbac/users/u${i}`)
      if (way === 1) await revoke(`PATCH /rbac/users/u${i}`, { enabled: false })
      if (way === 2) await revoke(`DELETE /rbac/users/u${i}/roles`, { roles: 'admin' })
      expect(statusesOf(await everywhere(token))).to.deep.equal(Array(3).fill(way === 2 ? 403 : 401))
    }
  })

  it('cannot delay its revocation by writing, and has no event after it', async () => {
    for (let round = 0; round < 5; round++) {
      const name = `busy-${round}`
      const token = await addUser(nodes[0], name, 'admin')
      let written = 0
      const writers = Array.from({ length: 18 }, async (_, writer) => {
        const ask = adminClientOf(nodes[writer % 3] as NodeProcess, token)
        for (let i = 0; ; i++, written++) {
          // A request whose body is under way loses its connection.
          const { status } = await ask('POST /consumers', { username: `${name}-${writer}-${i}` }).catch(
            () => ({ status: 401 }),
          )
          if (status !== 201) return status
        }
      })
      await until(() => written > 30)
      const position = await revoke(`DELETE /rbac/users/${name}`)
      expect(new Set(await Promise.all(writers))).to.deep.equal(new Set([401]))
      expect(await eventsAfter(position, name)).to.equal(0)
    }
  })

  for (const [place, rows] of [
    ['the node', 3],
    ['a process of its own', 3000],
  ] as const) {
    it(`commits no part of an apply that runs in ${place} during its revocation`, async () => {
      const name = `deploy-${rows}`
      const token = await addUser(nodes[0], name, 'admin')
      await using releases = new AsyncDisposableStack()
      const holder = releases.adopt(new pg.Client({ ...group.database }), (client) => client.end())
      await holder.connect()
      await holder.query('begin; lock table gateway_consumers in share mode')
      const applied = adminClientOf(nodes[1], token)('POST /config/apply', filesOf(consumers(name, rows)))
      const waiting = `select from pg_locks where relation = 'gateway_consumers'::regclass and not granted`
      await retryUntil(
        () => group.database.query(waiting),
        ({ length }) => length > 0,
      )
      const position = await revoke(`DELETE /rbac/users/${name}`)
      await holder.query('rollback')
      const { status, body } = await applied
      expect([status, body.message]).to.deep.equal([
        401,
        'The user was revoked or has lost a role; nothing was changed',
      ])
      expect(await eventsAfter(position, name)).to.equal(0)
    })
  }

  it('loses its streams and its unfinished requests, while those of other users continue', async () => {
    const [leaver, stayer] = [
      await addUser(nodes[0], 'leaver', 'admin'),
      await addUser(nodes[0], 'stayer', 'admin'),
    ]
    const [kept, ...cut] = await Promise.all([
      EventClient.open(`${nodes[1].gatewayAdmin}/cluster/events`, tokenHeader(stayer)),
      EventClient.open(`${nodes[1].gatewayAdmin}/cluster/events`, tokenHeader(leaver)),
      EventClient.open(`${nodes[2].admin}/cluster/events`, tokenHeader(leaver)),
    ])
    const tail = await EventClient.open(`${nodes[2].gatewayAdmin}/cluster/requests`, tokenHeader(leaver))
    expect(tail.response.statusCode).to.equal(200)
    const held = connect(Number(new URL(nodes[2].gatewayAdmin).port), '127.0.0.1').on('error', () => {})
    const headers = `Kong-Admin-Token: ${leaver}\r\nContent-Type: application/json\r\nContent-Length: 9\r\nExpect: 100-continue`
    held.write(`POST /config/plan HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n\r\n`)
    await nextEvent(held, 'data')
    // A large change and a comment revoke nobody.
    await root('POST /config/apply', filesOf(consumers('many', 200)))
    const commented = await revoke('PATCH /rbac/users/leaver', { comment: 'leaves today' })
    for (const stream of cut) await stream.reaches(commented)
    expect(held.destroyed).to.equal(false)

    const position = await revoke('DELETE /rbac/users/leaver')
    await root('POST /consumers', { username: 'afterwards' })
    await Promise.all([
      kept.reaches(position + 1),
      until(() => held.destroyed),
      ...[...cut, tail].map((stream) => stream.ended()),
    ])
    expect(cut.flatMap((stream) => stream.positions()).filter((one) => one > position)).to.deep.equal([])
    kept.cut()
  })

  it('gets no data from a read that is waiting when the user is revoked', async () => {
    const token = await addUser(nodes[0], 'patient', 'admin')
    const stream = await EventClient.open(`${nodes[1].gatewayAdmin}/cluster/events`, tokenHeader(token))
    await using releases = new AsyncDisposableStack()
    const holder = releases.adopt(new pg.Client({ ...group.database }), (client) => client.end())
    await holder.connect()
    // A table of Kong 0.8, since the deletion of a user reads the other tables to find the version that they
    // require.
    await holder.query('begin; lock table consumers')
    const read = adminClientOf(nodes[1], token, 'ask')('GET /consumers/newcomer')
    const waiting = `select from pg_locks where relation = 'consumers'::regclass and not granted`
    await retryUntil(
      () => group.database.query(waiting),
      ({ length }) => length > 0,
    )
    // The lock holds back all writes of the Admin API.
    await group.database.query(`delete from gateway_rbac_users where name = 'patient'`)
    await stream.ended()
    await holder.query(`insert into consumers (username) values ('newcomer'); commit`)
    const { status, text } = await read
    expect([status, text.includes('newcomer')]).to.deep.equal([401, false])
  })

  it('loses its stream if SQL deletes the user in a bulk delete', async () => {
    const token = await addUser(nodes[0], 'many-0', 'read-only')
    await group.database.query(
      `insert into gateway_rbac_users (name, token_hash) select 'many-' || n, n from generate_series(1, 150) n`,
    )
    const stream = await EventClient.open(`${nodes[1].gatewayAdmin}/cluster/events`, tokenHeader(token))
    await group.database.query(`delete from gateway_rbac_users where name like 'many-%'`)
    await stream.ended()
    expect(stream.text).not.to.contain('"operation":"delete"')
  })

  it('expires on every node, loses its streams, and frees its name', async () => {
    const token = await addUser(nodes[0], 'job', 'admin', { ttl: 1000 })
    const stream = await EventClient.open(`${nodes[1].gatewayAdmin}/cluster/events`, tokenHeader(token))
    await revoke('PATCH /rbac/users/job', { ttl: 1 })
    await stream.ended()
    expect(statusesOf([...(await everywhere(token)), await root('GET /rbac/users/job')])).to.deep.equal([
      401, 401, 401, 404,
    ])
    await addUser(nodes[0], 'job', 'admin')
    expect((await root('POST /rbac/users', { name: 'job' })).body.fields).to.deep.equal({ name: 'job' })
  })

  it('can remove, disable and demote itself', async () => {
    const answers: TestResponse[] = []
    for (const [name, method, body] of [
      ['removed', 'DELETE', undefined],
      ['disabled', 'PATCH', { enabled: false }],
      ['demoted', 'PATCH', { roles: ['admin'] }],
    ] as const) {
      const self = adminClientOf(nodes[1], await addUser(nodes[0], name, 'super-admin'))
      answers.push(await self(`${method} /rbac/users/${name}`, body), await self('GET /rbac/users'))
    }
    expect(statusesOf(answers)).to.deep.equal([204, 401, 200, 401, 200, 403])
  })

  it('is either the survivor or the removed one if two users remove each other at once', async () => {
    for (let i = 0; i < 10; i++) {
      const [a, b] = [
        await addUser(nodes[0], `a${i}`, 'super-admin'),
        await addUser(nodes[0], `b${i}`, 'super-admin'),
      ]
      const answers = await Promise.all([
        adminClientOf(nodes[1], a)(`DELETE /rbac/users/b${i}`),
        adminClientOf(nodes[2], b)(`DELETE /rbac/users/a${i}`),
      ])
      expect(statusesOf(answers).sort()).to.deep.equal([204, 401])
    }
  })

  it('can read without Postgres, even on a node that it has not used, and a revoked user stays revoked', async () => {
    const [reader, revoked] = [
      await addUser(nodes[0], 'oncall', 'admin'),
      await addUser(nodes[0], 'former', 'admin'),
    ]
    await revoke('DELETE /rbac/users/former')
    for (const node of nodes) await adminClientOf(node, emergencyToken)('DELETE /cache')
    await wire.stop()
    expect(statusesOf(await everywhere(reader))).to.deep.equal([200, 200, 200])
    expect(statusesOf(await everywhere(revoked))).to.deep.equal([401, 401, 401])
    expect(statusesOf(await everywhere(emergencyToken, 'GET /rbac/users/oncall'))).to.deep.equal([
      200, 200, 200,
    ])
    expect((await adminClientOf(nodes[1], reader)('POST /consumers', { username: 'later' })).status).to.equal(
      503,
    )
  })
})

describe('an Admin API user on one node', () => {
  let group: NodeGroup
  beforeEach(async () => {
    group = await NodeGroup.make()
  })
  afterEach(() => group?.remove())

  it('commits nothing through any endpoint after its revocation, even if the node has not received it', async () => {
    const custom_plugins = [fileURLToPath(new URL('../../../support/plugins/guest-book.ts', import.meta.url))]
    const node = await group.start({ ...withUsers, custom_plugins })
    const token = await addUser(node, 'former', 'super-admin')
    const former = adminClientOf(node, token)
    const created = await former('POST /consumers', { username: 'known' })
    expect((await former('POST /guest-book', { consumer: created.body.id })).status).to.equal(201)
    await group.database.query('delete from visits')
    const { node: name } = (await former('GET /cluster')).body
    // The deletion leaves no event, since any read of the node could find one.
    await group.database.query(`
      alter table gateway_rbac_users disable trigger log_change;
      delete from gateway_rbac_users;
      set constraints all immediate;
      alter table gateway_rbac_users enable always trigger log_change`)
    const count = async () => (await group.database.query('select from events')).length
    const before = await count()

    const answers = [
      await former('PATCH /consumers/known', { custom_id: '7' }),
      await former('POST /rbac/users', { name: 'heir', roles: 'super-admin' }),
      await former('POST /config/apply', filesOf(consumers('file', 3))),
      await former('POST /config/undo', { position: Number(created.headers.get('x-troop-position')) }),
      await former('POST /guest-book', { consumer: created.body.id }),
      await former(`DELETE /cluster/nodes/${encodeURIComponent(name)}`),
      await adminClientOf(node, token, 'ask')('POST /consumers', { username: 'old' }),
    ]
    expect(statusesOf(answers)).to.deep.equal(Array(7).fill(401))
    expect(await count()).to.equal(before)
    expect((await former('GET /userinfo')).status, 'the node still has the user').to.equal(200)
  })

  it('cannot use a token from the settings, which would outlast its removal', async () => {
    const user_token = 'a-token-that-the-settings-have-too'
    const node = await group.start({ ...withUsers, admin_api_tokens: [`ci:${user_token}`] })
    const { status, body } = await adminClientOf(node, emergencyToken)('POST /rbac/users', {
      name: 'ci',
      user_token,
    })
    expect(status).to.equal(409)
    expect(body.message).to.contain('settings')
  })

  it('gets 503 while the node refuses to serve stale data, while the emergency token works', async () => {
    await using releases = new AsyncDisposableStack()
    const wire = await TcpProxy.to(group.database.host, group.database.port)
    releases.defer(() => wire.stop())
    const cluster = { on_stale: 'refuse', max_staleness: '3s' }
    const node = await NodeProcess.start({ ...group.database, port: wire.port }, { ...withUsers, cluster })
    group.nodes.push(node)
    const user = adminClientOf(node, await addUser(node, 'oncall', 'admin'))
    await wire.stop()
    await eventually(async () => expect((await user('GET /status')).status).to.equal(503))
    expect(
      statusesOf([await user('GET /health'), await adminClientOf(node, emergencyToken)('GET /status')]),
    ).to.deep.equal([200, 200])
  })

  it('is rejected, and loses its stream, once enforce_rbac is turned off', async () => {
    const node = await group.start(withUsers)
    const token = await addUser(node, 'mira', 'admin')
    const stream = await EventClient.open(`${node.gatewayAdmin}/cluster/events`, tokenHeader(token))
    await node.configure({ enforce_rbac: false })
    node.signal('SIGHUP')
    await stream.ended()
    const headers = { ...tokenHeader(token), connection: 'close' }
    await eventually(async () =>
      expect((await node.askGateway('GET', '/', undefined, headers)).status).to.equal(401),
    )
    expect((await adminClientOf(node, emergencyToken)('GET /rbac/users')).status).to.equal(404)
  })
})
