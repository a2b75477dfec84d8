// Real nodes on real sockets: they discover each other and agree on the membership. When a write returns,
// every node has the change, or the response lists the nodes that lag.

import { execFile, spawn } from 'node:child_process'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { Upstream } from '../../../src/testing/upstream.ts'
import type { TestDatabase } from '../../support/datastore/postgres.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { untilAllNodesCounted } from '../../support/node/recovery.ts'
import { addRoute } from '../../support/node/routes.ts'
import { eventually, nextEvent, until } from '../../support/wait.ts'

/** Runs the command line to completion. */
function troop(...words: string[]): Promise<{ code: number; stdout: string; stderr: string }> {
  const env = { ...process.env, NO_COLOR: '1' }
  return promisify(execFile)(process.execPath, [troopProgram, ...words], { env }).then(
    (ran) => ({ code: 0, ...ran }),
    (failed) => failed,
  )
}

describe('cluster', () => {
  let group: NodeGroup
  let database: TestDatabase
  let upstream: Upstream
  let nodes: readonly NodeProcess[]

  const makeGroup = async () => {
    group = await NodeGroup.make()
    ;({ database, upstream, nodes } = group)
  }

  /** Returns the sorted member statuses as one node sees them. */
  const statuses = async (node: NodeProcess) =>
    (await node.askGateway('GET', '/cluster')).body.data
      .map(({ status }: { status: string }) => status)
      .sort()
  const agree = async (of: readonly NodeProcess[], ...wanted: string[]) => {
    for (const node of of) await until(async () => String(await statuses(node)) === String(wanted))
  }
  const alive = (count: number) => Array<string>(count).fill('alive')
  const nameOf = async (node: NodeProcess) => {
    const [row] = await database.query('select name from nodes where name = $1', [
      // An earlier line can mention another node, which connected to this one before its registration.
      /"name":"([^"]+)".*"msg":"registered"/.exec(node.output)?.[1],
    ])
    return row.name as string
  }
  const add = (node: NodeProcess, name: string, headers: Record<string, string> = {}) =>
    addRoute(node, name, upstream.url, {}, headers)

  describe('of three nodes', () => {
    let one: NodeProcess
    let two: NodeProcess
    let three: NodeProcess

    before(async () => {
      await makeGroup()
      await Promise.all([1, 2, 3].map(() => group.start()))
      ;[one, two, three] = nodes as [NodeProcess, NodeProcess, NodeProcess]
    })
    after(() => group?.remove())

    /** Restores all three nodes before each test, whatever the previous test did. */
    beforeEach(async () => {
      await group.revive()
      await agree(nodes, ...alive(3))
    })

    it('delivers each of 160 changes to every node before the write returns', async () => {
      for (let i = 0; i < 80; i++) {
        const writer = nodes[i % 3] as NodeProcess
        const others = nodes.filter((node) => node !== writer)
        const written = await add(writer, `route-${i}`)
        expect(written.headers.get('x-troop-applied')).to.equal('3/3')
        expect(written.headers.has('x-troop-lagging')).to.equal(false)
        for (const node of others) expect((await node.call(`/route-${i}`)).status).to.equal(200)
        await writer.askGateway('DELETE', `/routes/route-${i}`)
        for (const node of others) expect((await node.call(`/route-${i}`)).status).to.equal(404)
      }
    })

    it('delivers each writer’s changes to every node when all nodes write at once', async () => {
      const writers = Array.from({ length: 8 }, async (_, w) => {
        const writer = nodes[w % 3] as NodeProcess
        for (let i = 0; i < 15; i++) {
          // No name is a prefix of another, whose route would then match too.
          const name = `w${w}-${i}-x`
          expect((await add(writer, name)).headers.get('x-troop-applied')).to.equal('3/3')
          for (const node of nodes) expect((await node.call(`/${name}`)).status).to.equal(200)
        }
      })
      await Promise.all(writers)
    })

    it('reports a node that was paused for ten seconds as lagging, and serves nothing older than it has acknowledged', async () => {
      const version = async (node: NodeProcess) =>
        Number(/^\/v(\d+)/.exec((await node.call('/still')).body.url)?.[1])
      const change = (i: number) =>
        one.askGateway('PATCH', '/services/still', { url: `${upstream.url}/v${i}` })
      await add(one, 'still')
      expect((await change(1)).headers.get('x-troop-applied')).to.equal('3/3')
      const name = await nameOf(three)
      const before = await rejoins()
      three.signal('SIGSTOP')
      const stoppedAt = systemClock.monotonic()
      const first = await change(2)
      expect(first.headers.get('x-troop-applied')).to.equal('2/3')
      expect(first.headers.get('x-troop-lagging')).to.equal(name)
      await agree([one, two], 'alive', 'alive', 'failed')
      let last = 2
      while (systemClock.monotonic() - stoppedAt < 10_000) {
        const askedAt = systemClock.monotonic()
        const { headers } = await change(++last)
        // The node is considered failed: writes still list it as lagging, but do not wait for it.
        expect(headers.get('x-troop-lagging')).to.equal(name)
        expect(systemClock.monotonic() - askedAt).to.be.below(9000)
        expect(await version(two)).to.equal(last)
        await systemClock.sleep(100)
      }
      three.signal('SIGCONT')
      expect(await version(three), 'what it had acknowledged').to.be.at.least(1)
      await untilAllNodesCounted(nodes)
      expect((await change(++last)).headers.get('x-troop-applied')).to.equal('3/3')
      expect(await version(three)).to.equal(last)
      // All nodes know that it was unreachable, from one event within the same generation.
      await eventually(async () => expect(await rejoins()).to.equal(before + 1))
    })

    /** The events of nodes that rejoined without starting a new generation. */
    const rejoins = async () => {
      const found = await database.query(
        `select from events where body::jsonb ->> 'entity' = 'nodes' and body::jsonb ->> 'operation' = 'update'
           and body::jsonb #> '{old,life}' = body::jsonb #> '{new,life}' and body::jsonb #>> '{new,status}' = 'alive'`,
      )
      return found.length
    }

    it('returns without waiting for other nodes with X-Troop-Wait: none', async () => {
      const { headers } = await add(one, 'unawaited', { 'x-troop-wait': 'none' })
      expect(headers.get('x-troop-position')).to.match(/^\d+$/)
      expect(headers.get('x-troop-applied')).to.match(/^[123]\/3$/)
    })

    it('readmits a force-removed node that still runs, in a new generation', async () => {
      const { length } = two.output
      await one.askGateway('DELETE', `/cluster?name=${encodeURIComponent(await nameOf(two))}`)
      await two.logged(/it has registered anew/, length)
      await agree(nodes, ...alive(3))
      expect((await add(one, 'taken-back')).headers.get('x-troop-applied')).to.equal('3/3')
    })

    it('detects a killed node, and revalidates all caches when it returns', async () => {
      await add(one, 'guarded')
      await one.askGateway('POST', '/routes/guarded/plugins', { name: 'key-auth' })
      const { body } = await one.askGateway('POST', '/consumers', { username: 'bob' })
      await one.askGateway('POST', '/consumers/bob/key-auth', { key: 'sesame' })
      const keys = ['gateway_keyauth_credentials_key:sesame', `gateway_consumers_id:${body.id}`]
      const shown = async (node: NodeProcess, key: string) =>
        (await node.askGateway('GET', `/cache/${key}`)).status
      const areCached = async (node: NodeProcess) => {
        expect((await node.call('/guarded?apikey=sesame')).status).to.equal(200)
        return (await Promise.all(keys.map((key) => shown(node, key)))).every((status) => status === 200)
      }
      // The node that came back before may still make the others revalidate their caches.
      for (const node of nodes) await until(() => areCached(node))
      three.signal('SIGKILL')
      await three.ended()
      await agree([one, two], 'alive', 'alive', 'failed')
      await three.launch()
      for (const node of nodes)
        for (const key of keys) await eventually(async () => expect(await shown(node, key)).to.equal(404))
      await agree(nodes, ...alive(3))
      for (const node of nodes) expect((await node.call('/guarded?apikey=sesame')).status).to.equal(200)
    })

    it('shows members and positions in commands and metrics', async () => {
      const ofOne = (...words: string[]) => troop('cluster', ...words, '-c', one.configPath)
      // The first columns are those of Kong 0.8, and there is no heading.
      expect((await ofOne('members')).stdout).to.match(/^(\S+ +127\.0\.0\.1:\d+ +alive +\d+ +\d+ +.+\n){3}$/)
      const listed = JSON.parse((await ofOne('members', '--json')).stdout)
      expect(listed.map(({ status }: { status: string }) => status)).to.deep.equal(alive(3))

      const written = Number((await add(one, 'listed')).headers.get('x-troop-position'))
      const { head, members } = JSON.parse((await ofOne('positions', '--json')).stdout)
      expect(head).to.equal(written)
      for (const member of members) expect(member).to.include({ applied: written, lag: 0 })
      const { body } = await two.askGateway('GET', '/cluster/positions')
      expect(body).to.include({ head: written, total: 3 })
      // The change was counted once, for whichever delivery path was fastest.
      for (const { propagation } of body.data) expect(Object.values(propagation)[0]).to.be.at.least(0)

      const reaching = await ofOne('reachability')
      const trip = String.raw`\d\S* m?s`
      const table = `1 +· +${trip} +${trip}\n +2 +${trip} +· +${trip}\n +3 +${trip} +${trip} +·\n`
      expect(reaching.stdout).to.match(new RegExp(`${table}.*Every node reaches`))

      const right = await ofOne('verify')
      expect(right, right.stdout + right.stderr).to.include({ code: 0 })
      // This change bypasses the event log, so no node can detect it until a verification is requested.
      await database.query(
        `begin; alter table gateway_services disable trigger log_change; update gateway_services set path = '/elsewhere'
         where name = 'listed'; alter table gateway_services enable always trigger log_change; commit`,
      )
      for (const node of nodes) expect((await node.call('/listed')).body.url).not.to.include('/elsewhere')
      const wrong = await ofOne('verify')
      expect(wrong).to.include({ code: 1 })
      expect(wrong.stdout).to.match(/services/)
      for (const node of nodes) expect((await node.call('/listed')).body.url).to.include('/elsewhere')
      expect(await ofOne('verify')).to.include({ code: 0 })

      const watching = spawn(process.execPath, [
        troopProgram,
        'cluster',
        'members',
        '--watch',
        '-c',
        one.configPath,
      ])
      let seen = ''
      watching.stdout.setEncoding('utf8').on('data', (text) => {
        seen += text
      })
      await eventually(() => expect(seen.match(/ alive /g)?.length ?? 0).to.equal(3))

      const dead = await nameOf(two)
      two.signal('SIGKILL')
      await two.ended()
      await agree([one, three], 'alive', 'alive', 'failed')
      await until(() => seen.includes(' failed '))
      expect(seen.split('\n').find((line) => line.includes(' failed '))).to.include(dead)
      watching.kill('SIGINT')
      expect(await nextEvent(watching, 'exit')).to.deep.equal([0, null])

      const unreached = await ofOne('reachability')
      expect(unreached).to.include({ code: 1 })
      expect(unreached.stdout).to.include(`does not reach ${dead}: no connection to it\n`)
      const unverified = await ofOne('verify', '--timeout', '5s')
      expect(unverified).to.include({ code: 1 })
      expect(unverified.stdout).to.include(`[ERR] ${dead}: no report: no connection to it\n`)

      const forced = await ofOne('force-leave', dead)
      expect(forced).to.include({ code: 0 })
      expect(forced.stdout).to.include(`[OK] ${dead} has left the cluster\n`)
      expect((await ofOne('members', '--status', 'left')).stdout).to.match(/ left .*\n$/)
      const unknown = await ofOne('force-leave', 'nobody')
      expect(unknown).to.include({ code: 1 })
      expect(unknown.stdout).to.match(/there is no node nobody/)
      expect(Buffer.from((await troop('cluster', 'keygen')).stdout, 'base64')).to.have.length(32)
    })

    it('lists nodes that left, and drops a force-removed node until it registers again', async () => {
      two.signal('SIGTERM')
      expect(await two.ended()).to.equal(0)
      await agree([one, three], 'alive', 'alive', 'left')
      expect((await add(one, 'of-two')).headers.get('x-troop-applied')).to.equal('2/2')

      three.signal('SIGKILL')
      await three.ended()
      await agree([one], 'alive', 'failed', 'left')
      const name = encodeURIComponent(await nameOf(three))
      expect((await one.askGateway('DELETE', `/cluster?name=${name}`)).status).to.equal(200)
      await agree([one], 'alive', 'left', 'left')
      expect((await add(one, 'of-one')).headers.get('x-troop-applied')).to.equal('1/1')
      expect((await one.askGateway('DELETE', `/cluster/nodes/${name}`)).status).to.equal(200)
      expect((await one.askGateway('DELETE', '/cluster?name=nobody')).status).to.equal(404)
      expect((await one.askGateway('DELETE', '/cluster/nodes/nobody')).status).to.equal(404)
      expect((await one.askGateway('DELETE', '/cluster')).status).to.equal(400)
    })
  })

  describe('of two nodes', () => {
    beforeEach(makeGroup)
    afterEach(() => group.remove())

    it('joins no other node without automatic joins, until a join is requested', async () => {
      const apart = () => group.start({ cluster: { 'auto-join': false } })
      const [one, two] = (await Promise.all([apart(), apart()])) as [NodeProcess, NodeProcess]
      expect(await statuses(one)).to.deep.equal(['alive'])
      expect(await statuses(two)).to.deep.equal(['alive'])
      expect(await database.query('select name from nodes')).to.have.length(2)
      // The other node is registered but not connected, so a write cannot be confirmed by all nodes.
      expect((await add(one, 'a')).headers.get('x-troop-applied')).to.equal('1/2')
      const [first, second] = [await nameOf(one), await nameOf(two)]
      const unreached = await troop('cluster', 'reachability', '-c', one.configPath)
      expect(unreached).to.include({ code: 1 })
      expect(unreached.stdout).to.include(`[ERR] ${first} does not reach ${second}: it does not know it\n`)
      expect(unreached.stdout).to.include(`[ERR] ${second} does not reach ${first}: it could not be asked: `)
      const [, address] = /"cluster_listen":"([^"]+)"/.exec(two.output) as RegExpExecArray
      expect((await one.askGateway('POST', '/cluster', { address: address as string })).status).to.equal(200)
      await agree(nodes, ...alive(2))
    })

    it('rejects a node with another cluster key', async () => {
      const key = (byte: number) => Buffer.alloc(32, byte).toString('base64')
      const [one, two] = [
        await group.start({ cluster: { encrypt: key(1) } }),
        await group.start({ cluster: { encrypt: key(2) } }),
      ]
      await one.logged(/"msg":"(a stranger was|.*refused)/)
      expect(await statuses(one)).not.to.deep.equal(alive(2))
      expect((await add(two, 'a')).headers.get('x-troop-applied')).to.equal('1/2')
    })
  })
})
