// Applying a configuration file is one atomic change, whatever happens meanwhile.
import { readFile } from 'node:fs/promises'
import { expect } from 'chai'
import pg from 'pg'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { isRunning } from '../../../src/base/os/process.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { type NodeProcess, patientPostgres, type TestResponse } from '../../support/node/node-process.ts'
import { untilDatastoreResponds } from '../../support/node/recovery.ts'
import { until } from '../../support/wait.ts'

/** Only the SQL message of a commit begins with this check. pg_stat_activity may truncate its end. */
const isCommit = `query like 'execute troop%; set constraints all immediate%'`

describe('a configuration file', () => {
  let group: NodeGroup
  /** Reaches the datastore through the TCP proxy `wire`. */
  let remote: NodeProcess
  let wire: TcpProxy
  let holder: pg.Client

  before(async () => {
    group = await NodeGroup.make()
    const { host, port, user, password, database } = group.database
    wire = await TcpProxy.to(host, port)
    const address = { host: '127.0.0.1', user, password, database, ...patientPostgres }
    await group.start()
    await group.start()
    remote = await group.start({ postgres: { ...address, port: wire.port } })
    holder = new pg.Client({ host, port, user, password, database })
    await holder.connect()
  })
  after(async () => {
    await holder?.end()
    await group?.remove()
    await wire?.stop()
  })

  const apply = (node: NodeProcess, text: string, options: JsonObject = {}): Promise<TestResponse> =>
    node.askGateway('POST', '/config/apply', {
      files: [{ name: 'kong.yml', text: `_format_version: "3.0"\n${text}` }],
      timeout_ms: 60_000,
      ...options,
    })
  const consumersOf = (team: string, count: number) =>
    `consumers:\n${Array.from({ length: count }, (_, i) => `- username: ${team}-${i}\n`).join('')}`
  const count = async (team: string) =>
    (
      await group.database.query('select count(*)::int as n from gateway_consumers where username like $1', [
        `${team}-%`,
      ])
    )[0].n

  /** Holds the log's lock until `release`, and waits for a commit that needs it. */
  async function atCommit(work: () => Promise<void>): Promise<void> {
    await holder.query(`begin; select pg_advisory_xact_lock(hashtextextended('troop:public', 0))`)
    try {
      await work()
    } finally {
      await holder.query('rollback')
    }
  }
  const commitWaits = () =>
    until(async () => {
      const waiting = await group.database.query(
        `select from pg_stat_activity where datname = current_database() and ${isCommit}
           and wait_event = 'advisory'`,
      )
      return waiting.length > 0
    })
  const noApplyRuns = () =>
    until(async () => {
      const running = await group.database.query(
        `select from pg_stat_activity where datname = current_database() and ${isCommit}
           and state = 'active' and pid <> pg_backend_pid()`,
      )
      return running.length === 0
    })

  const undo = (node: NodeProcess, position: number, options: JsonObject = {}): Promise<TestResponse> =>
    node.askGateway('POST', '/config/undo', { position, timeout_ms: 60_000, ...options })

  it('is undone only once, on all nodes, if two nodes get the undo request at the same time', async () => {
    const [first, second] = group.nodes as [NodeProcess, NodeProcess]
    const service = `services: [{ name: back, url: "${group.upstream.url}", routes: [{ paths: [/back] }] }]`
    const statuses = () => Promise.all(group.nodes.map(async (node) => (await node.call('/back')).status))
    await apply(first, service)
    const { position } = (await apply(first, consumersOf('twice', 5), { prune: true })).body
    expect(await statuses()).to.deep.equal([404, 404, 404])

    const reports = (await Promise.all([undo(first, position), undo(second, position)])).map(
      ({ body }) => body,
    )
    const saved = reports.filter(({ outcome }) => outcome === 'saved')
    expect(saved.map(({ applied }) => applied)).to.deep.equal([3])
    expect([await statuses(), await count('twice')]).to.deep.equal([[200, 200, 200], 0])

    await undo(remote, saved[0].position)
    expect([await statuses(), await count('twice')]).to.deep.equal([[404, 404, 404], 5])
  })

  it('is never served partially applied', async () => {
    const versionOf = (name: 'a' | 'b', consumers: number) => `services:
- name: shop
  url: ${group.upstream.url}/${name}
  routes:
  - name: shop
    paths: [/shop]
    preserve_host: ${name === 'a'}
    plugins:
    - name: correlation-id
      config: { header_name: X-${name} }
${consumersOf(name, consumers)}`
    await apply(group.nodes[0] as NodeProcess, versionOf('a', 1), { prune: true })

    const { host: upstreamHost } = new URL(group.upstream.url)
    const seen = new Map<string, number>()
    let isOver = false
    const ask = async (node: NodeProcess) => {
      while (!isOver) {
        const { status, body } = await node.call('/shop')
        const { url, headers } = body ?? {}
        const parts = [url === '/a', headers?.host !== upstreamHost, 'x-a' in (headers ?? {})]
        const key = `${status} ${parts.map((isA) => (isA ? 'a' : 'b')).join('')}`
        seen.set(key, (seen.get(key) ?? 0) + 1)
        await systemClock.sleep(5)
      }
    }
    const asking = group.nodes.flatMap((node) => [ask(node), ask(node)])
    try {
      // Nodes apply the small ones, and load all rows after the large ones.
      for (const [turn, consumers] of [1, 1, 1, 1, 1, 1, 3100, 3100].entries()) {
        const node = group.nodes[turn % 3] as NodeProcess
        const { status, body } = await apply(node, versionOf(turn % 2 ? 'a' : 'b', consumers), {
          prune: true,
        })
        expect([status, body.outcome, body.applied], body.message).to.deep.equal([200, 'saved', 3])
      }
    } finally {
      isOver = true
      await Promise.all(asking)
    }
    expect([...seen.keys()].sort()).to.deep.equal(['200 aaa', '200 bbb'])
  })

  it('is stored completely or not at all if the node is killed', async () => {
    const [, node] = group.nodes as [NodeProcess, NodeProcess]
    await atCommit(async () => {
      const applied = apply(node, consumersOf('killed', 50)).catch((error) => error)
      await commitWaits()
      node.signal('SIGKILL')
      expect(await applied).to.be.an('error')
    })
    await noApplyRuns()
    expect(await count('killed')).to.be.oneOf([0, 50])
    await node.revive()
    expect((await apply(node, consumersOf('killed', 50))).body).to.include({ applied: 3 })
    expect(await count('killed')).to.equal(50)
  })

  it('is reported as possibly stored if the datastore connection is lost during the commit', async () => {
    await atCommit(async () => {
      const applied = apply(remote, consumersOf('lost', 50))
      await commitWaits()
      wire.cut()
      const { status, body } = await applied
      expect([status, body.outcome, body.position]).to.deep.equal([503, 'unknown', null])
      expect(body.errors[0]).to.include({ code: 'outcome-unknown' })
    })
    await noApplyRuns()
    expect(await count('lost')).to.be.oneOf([0, 50])
    await untilDatastoreResponds(remote)
    expect((await apply(remote, consumersOf('lost', 50))).status).to.equal(200)
    expect(await count('lost')).to.equal(50)
  })

  describe('that is large enough to be applied by a child process', () => {
    /** Applies 3,000 consumers, and calls `disturb` while their commit waits. */
    async function applyDisturbed(team: string, disturb: (node: NodeProcess, child: number) => unknown) {
      const [node] = group.nodes as [NodeProcess]
      let applied!: Promise<TestResponse>
      let child = 0
      await atCommit(async () => {
        applied = apply(node, consumersOf(team, 3000)).catch((error) => error)
        await commitWaits()
        child = Number(await readFile(`/proc/${node.pid}/task/${node.pid}/children`, 'utf8'))
        expect(child).to.be.above(1)
        await disturb(node, child)
      })
      await ends(child)
      await noApplyRuns()
      return applied
    }
    const ends = (pid: number) => until(async () => !(await isRunning(pid)))

    before(function () {
      if (process.platform !== 'linux') this.skip()
    })

    it('is stored although all processes of the node get signals', async () => {
      const { body } = await applyDisturbed('signalled', (_node, child) => {
        for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM']) process.kill(child, signal)
      })
      expect(body).to.include({ outcome: 'saved', create: 3000, applied: 3 })
    })

    it('is reported as possibly stored if the child process is killed', async () => {
      const { status, text } = await applyDisturbed('starved', (_node, child) => {
        process.kill(child, 'SIGKILL')
        return ends(child)
      })
      expect(status).to.equal(503)
      expect(text).to.match(/may or may not have happened/)
      expect(await count('starved')).to.be.oneOf([0, 3000])
    })

    it('leaves no process behind if the node is killed', async () => {
      await applyDisturbed('orphaned', (node, child) => {
        node.signal('SIGKILL')
        return ends(child)
      })
      expect(await count('orphaned')).to.be.oneOf([0, 3000])
      await group.nodes[0]?.revive()
    })
  })

  it('is rejected if another file has changed its rows since it was planned', async () => {
    const fileOf = (port: number) =>
      `services:\n${Array.from({ length: 20 }, (_, i) => `- { name: s${i}, host: a.test, port: ${port} }\n`).join('')}`
    const { position } = (await apply(group.nodes[0] as NodeProcess, fileOf(80))).body
    const replies = await Promise.all(
      group.nodes.map((node, i) => apply(node, fileOf(8000 + i), { planned_at: position })),
    )
    expect(replies.map(({ status }) => status).sort()).to.deep.equal([200, 409, 409])
    const ports = await group.database.query(
      `select distinct port from gateway_services where name like 's%' and name <> 'shop'`,
    )
    expect(ports).to.deep.equal([{ port: 8000 + replies.findIndex(({ status }) => status === 200) }])
    expect(replies.find(({ status }) => status === 409)?.body.errors[0].message).to.match(
      /^the plan is out of date: admin-api \S+ changed service s\d+ at /,
    )
  })

  it('is undone completely or not at all if the node is killed', async () => {
    const [other, node] = group.nodes as [NodeProcess, NodeProcess]
    const { position } = (await apply(other, consumersOf('undone', 50))).body
    await atCommit(async () => {
      const undone = undo(node, position).catch((error) => error)
      await commitWaits()
      node.signal('SIGKILL')
      expect(await undone).to.be.an('error')
    })
    await noApplyRuns()
    expect(await count('undone')).to.be.oneOf([0, 50])
    expect((await undo(other, position, { timeout_ms: 0 })).status).to.equal(200)
    expect(await count('undone')).to.equal(0)
    await node.revive()
  })
})
