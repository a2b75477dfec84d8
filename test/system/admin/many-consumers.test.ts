// Admin jobs on a database with many consumers. The node and the commands share one memory limit.
import { createReadStream } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { CrowdedNode } from '../../support/node/crowded-node.ts'
import { kongDatabase } from '../../support/node/kong-database.ts'
import { requireMemoryLimits } from '../../support/node/memory-limit.ts'
import { programUnderTest } from '../memory/limited-node.ts'

const sizes = [
  { consumers: 100_000, limitMb: 256 },
  { consumers: 1_000_000, limitMb: 512 },
]

const filesOf = (consumers: readonly JsonObject[]) => [
  { name: 'kong.json', text: JSON.stringify({ _format_version: '3.0', consumers }) },
]

for (const size of sizes)
  describe(`admin jobs with ${size.consumers} consumers in ${size.limitMb} MB`, function () {
    this.timeout(3_600_000)
    const releases = new AsyncDisposableStack()
    let node: CrowdedNode
    const pathOf = (name: string) => join(node.process.dir, name)
    const ask = (path: string) => node.process.askGateway('GET', path)

    before(async function () {
      requireMemoryLimits(this)
      node = await CrowdedNode.start(await programUnderTest(this, releases), size, releases)
    })
    after(() => releases.disposeAsync())

    async function report(...words: string[]) {
      return JSON.parse((await node.troop(...words, '--json')).stdout)
    }

    /** Returns the numbers of seeded consumers, keys and groups in an export. */
    async function countExported(...flags: string[]): Promise<number[]> {
      await node.troop('config', 'export', '-o', 'export.yml', ...flags)
      const lines = createInterface(createReadStream(pathOf('export.yml')))
      const counts = new Map([' username: caller-', ' key: key-', ' group: group-'].map((text) => [text, 0]))
      for await (const line of lines)
        for (const [text, count] of counts) if (line.includes(text)) counts.set(text, count + 1)
      return [...counts.values()]
    }

    const all = [size.consumers, size.consumers, size.consumers]

    it('plans, shadows, applies, compares and undoes a file', async () => {
      const file =
        'consumers: [{ username: caller-77, keyauth_credentials: [{ key: second }] }, { username: new }]'
      await writeFile(pathOf('kong.yml'), `_format_version: "3.0"\n${file}`)
      expect(await report('config', 'apply', 'kong.yml', '--dry-run')).to.include({ create: 2, keep: 1 })
      const files = [{ name: 'kong.yml', text: await readFile(pathOf('kong.yml'), 'utf8') }]
      const shadowed = await node.process.askGateway('POST', '/config/plan', { files, shadow_ms: 1000 })
      expect(shadowed.text).to.include('"shadow":')
      const { position, outcome } = await report('config', 'apply', 'kong.yml', '--yes')
      expect(outcome).to.equal('saved')
      expect(await report('config', 'diff', 'kong.yml', '--tags', 'other')).to.include({
        create: 0,
        update: 3,
      })
      expect(await report('config', 'diff', String(position - 2))).to.include({ create: 2 })
      const past = await node.process.askGateway('POST', '/config/plan', { files, at: position - 2 })
      expect(past.body).to.include({ create: 2, keep: 1 })
      expect(await report('undo', String(position), '--yes')).to.include({ outcome: 'saved', delete: 2 })
    })

    it('prunes and exports by tags', async () => {
      const files = filesOf([{ username: 'caller-1' }])
      const { body } = await node.process.askGateway('POST', '/config/plan', { files, tags: ['team'] })
      expect(body).to.include({ keep: 1, delete: 29 })
      expect(await countExported('--tags', 'team')).to.deep.equal([10, 10, 10])
    })

    it('applies a file that needs a child process', async () => {
      const consumers = Array.from({ length: 1000 }, (_, i) => ({
        username: `caller-${i + 100}`,
        custom_id: `id-${i}`,
      }))
      const files = filesOf(consumers)
      const { body } = await node.process.askGateway('POST', '/config/apply', { files })
      expect(body, body.message).to.include({ outcome: 'saved', update: 1000 })
    })

    it('lists and searches as the Admin UI does', async () => {
      const totals = {
        '/consumers?search=&sort=-created_at': size.consumers,
        [`/consumers?search=caller-${size.consumers}`]: 1,
        '/consumers?search=caller': size.consumers,
        '/consumers?search=&tags=team': 10,
        '/plugins?search=caller': 0,
      }
      for (const [path, total] of Object.entries(totals))
        expect((await ask(path)).body, path).to.include({ total })
    })

    it('exports all consumers', async () => {
      expect(await countExported()).to.deep.equal(all)
    })

    it('exports all consumers right after serving their requests', async () => {
      await node.serveCallers(Math.min(size.consumers, 100_000))
      expect(await countExported()).to.deep.equal(all)
    })

    it('verifies the local copy and the full caches, with a timeout that is shorter than the entire verification', async () => {
      const { stdout } = await node.troop('cluster', 'verify', '--timeout', '5s')
      const compared = /(\d+) entities of its local copy at change \d+: all right$/m.exec(stdout)
      expect(Number(compared?.[1]), stdout).to.be.at.least(3 * size.consumers)
    })

    it('exports an earlier configuration', async () => {
      const { headers } = await node.process.askGateway('DELETE', '/consumers/caller-50')
      const before = String(Number(headers.get('X-Troop-Position')) - 3)
      expect(await countExported('--at', before)).to.deep.equal(all)
    })

    it('exports the local copy', async () => {
      expect(await countExported('--copy')).to.deep.equal(all.map((count) => count - 1))
    })

    it('runs all these jobs without an out-of-memory kill', () => {
      expect(node.group.kills).to.equal(0)
    })

    it('suggests a remedy if a job runs out of memory, and keeps serving', async () => {
      const files = filesOf([{ username: 'last' }])
      const { status, body } = await node.process.askGateway('POST', '/config/apply', { files, prune: true })
      expect(status).to.equal(503)
      expect(body.message).to.match(
        /ran out of memory; nothing was changed; retry on a node with more memory/,
      )
      expect((await ask('/consumers/caller-1')).status).to.equal(200)
      expect(node.group.kills).to.equal(0)
    })
  })

for (const { consumers, limitMb } of sizes)
  describe(`an import of ${consumers} consumers from Kong in ${limitMb} MB`, function () {
    this.timeout(3_600_000)

    it('is applied by the running node that shares the memory limit with the command', async function () {
      requireMemoryLimits(this)
      await using releases = new AsyncDisposableStack()
      const kong = releases.adopt(await kongDatabase('3.9'), (one) => one.drop())
      const all = `(select id from workspaces) from generate_series(1, ${consumers}) i`
      await kong.query(`set local session_replication_role = replica;
        insert into consumers (id, username, ws_id) select md5(i::text)::uuid, 'caller-' || i, ${all};
        insert into keyauth_credentials (id, consumer_id, key, ws_id)
          select gen_random_uuid(), md5(i::text)::uuid, 'key-' || i, ${all};
        insert into acls (id, consumer_id, "group", ws_id)
          select gen_random_uuid(), md5(i::text)::uuid, 'staff', ${all}`)
      const program = await programUnderTest(this, releases)
      const node = await CrowdedNode.start(program, { consumers: 0, limitMb }, releases)
      const url = `postgres://${kong.user}:${kong.password}@${kong.host}:${kong.port}/${kong.database}`
      await node.troop('config', 'import-kong', '--from', url, '--timeout', '10m')
      const { status, text, body } = await node.process.askGateway(
        'GET',
        `/consumers/caller-${consumers}/key-auth`,
      )
      expect(status, text).to.equal(200)
      expect([body.data[0].key, node.group.kills]).to.deep.equal([`key-${consumers}`, 0])
    })
  })
