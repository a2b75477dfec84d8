// Nodes and commands that take over a Kong database. integration/features/kong-import.test.ts has the rows
// and the conditions.

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import pg from 'pg'
import { systemClock } from '../../../src/base/clock.ts'
import { isServing } from '../../../src/node/control/readiness.ts'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import { withoutChangedDefaults } from '../../support/compatibility/older-export.ts'
import type { TestDatabase } from '../../support/datastore/postgres.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { countImports, fingerprintOfKong, kongDatabase } from '../../support/node/kong-database.ts'
import { makeEnterprise } from '../../support/node/kong-enterprise.ts'
import { authPlugins, fillKong, kongLogin } from '../../support/node/kong-rows.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, lastRelease } from '../../support/node/released-checkout.ts'
import { until } from '../../support/wait.ts'

describe("the import of Kong's tables by real nodes and commands @slow", () => {
  let resources: AsyncDisposableStack
  let kong: TestDatabase

  beforeEach(async () => {
    resources = new AsyncDisposableStack()
    const upstream = resources.adopt(await new Upstream().start(), (made) => made.stop())
    kong = resources.adopt(await kongDatabase('3.9'), (made) => made.drop())
    await fillKong(kong, '3.9', upstream.url, 3)
  })
  afterEach(() => resources.disposeAsync())

  async function prepareNode(): Promise<NodeProcess> {
    const settings = { kong_env: true, admin_ssl_listen: '127.0.0.1:0', cluster: patientCluster }
    return resources.adopt(await NodeProcess.prepare(kong, settings), (node) => node.remove())
  }

  async function expectLogins(node: NodeProcess, consumer: number): Promise<void> {
    for (const guard of authPlugins) {
      const statusOf = async (number: number) =>
        (await node.call(`/${guard}`, { headers: kongLogin(guard, number) })).status
      expect([await statusOf(consumer), await statusOf(99)], guard).to.deep.equal([200, 401])
    }
  }

  /** Returns the output of a command, which must succeed. */
  async function troop({ configPath }: NodeProcess, ...words: string[]): Promise<string> {
    return (await promisify(execFile)(process.execPath, [troopProgram, ...words, '-c', configPath])).stdout
  }

  async function stop(node: NodeProcess): Promise<void> {
    node.signal('SIGTERM')
    await node.ended()
  }

  const revokeInKong = (key: string) => kong.query('delete from keyauth_credentials where key = $1', [key])
  const statusOfKey = async (node: NodeProcess, apikey: string) =>
    (await node.call('/key-auth', { headers: { apikey } })).status

  /** The tokens come last, so a lock on their table holds the import with all other rows written. */
  async function killHalfway(node: NodeProcess): Promise<void> {
    const holder = new pg.Client(kong)
    await holder.connect()
    try {
      await holder.query('begin; lock table oauth2_tokens')
      let hasEnded = false
      const launch = node
        .launch()
        .catch(() => {})
        .then(() => {
          hasEnded = true
        })
      const waiter = `select from pg_locks where relation = 'oauth2_tokens'::regclass and not granted`
      await until(async () => {
        expect(hasEnded, node.output).to.equal(false)
        return (await holder.query(waiter)).rowCount !== 0
      })
      node.signal('SIGKILL')
      await launch
    } finally {
      await holder.end()
    }
  }

  it('imports once for three nodes that start together, after a start that was killed halfway', async () => {
    const before = await fingerprintOfKong(kong)
    const first = await prepareNode()
    await killHalfway(first)
    expect(first.output).not.to.include('not listening')
    expect(await kong.query('select from troop_beside_public.gateway_consumers')).to.have.length(0)

    const nodes = [first, await prepareNode(), await prepareNode()]
    await Promise.all(nodes.map((node) => node.launch()))
    for (const [number, node] of nodes.entries()) await expectLogins(node, number)
    expect(nodes.filter(({ output }) => output.includes('Imported from Kong'))).to.have.length(1)
    expect(await countImports(kong)).to.equal(1)
    expect(await fingerprintOfKong(kong)).to.deep.equal(before)
  })

  it('serves the tables of Kong Enterprise, and does not let its administrator in', async () => {
    await makeEnterprise(kong)
    const node = await prepareNode()
    expect(await troop(node, 'config', 'import-kong', '--dry-run')).to.include('read the warnings above')
    await node.launch()
    await expectLogins(node, 1)
    expect(node.output).to.include('(user-0): not imported').and.include('does not send cache_datastore')
    expect((await node.call('/basic-auth', { headers: kongLogin('basic-auth', 0) })).status).to.equal(401)
  })

  it('imports from a URL, and returns when the running nodes have the rows', async () => {
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    const node = await group.start()
    const line = resources.adopt(await CommandLine.on(group.database), (made) => made.remove())
    const from = `postgres://${kong.user}:${kong.password}@${kong.host}:${kong.port}/${kong.database}`
    const plan = await line.troop('config', 'import-kong', '--from', from, '--dry-run')
    expect(plan.stdout + plan.stderr).to.match(/consumers +4\n.*Nothing was written/s)

    const { code, stdout, stderr } = await line.troop('config', 'import-kong', '--from', from)
    expect(code, stdout + stderr).to.equal(0)
    const behind = `select from nodes where coalesce(applied, 0) < (select max(position) from events)`
    expect(await group.database.query(behind)).to.have.length(0)
    await expectLogins(node, 0)
  })

  it('is healthy but not ready after a rejected import, until a start imports the corrected tables', async () => {
    await kong.query(`update plugins set name = 'own' where name = 'cors'`)
    const node = await prepareNode()
    await node.launch()
    const statusOf = async (path: string) => (await node.askGateway('GET', path)).status
    expect(await Promise.all(['/status/ready', '/health', '/routes'].map(statusOf))).to.deep.equal([
      503, 200, 200,
    ])
    expect((await node.askGateway('DELETE', '/consumers/ann')).status).to.equal(204)
    expect(await isServing(workingDirAt(join(node.dir, 'work')).controlFile, systemClock)).to.equal(true)
    expect(await troop(node, 'status')).to.match(/not ready.*the import from Kong was refused/)

    await kong.query(`delete from plugins where name = 'own'`)
    await (await prepareNode()).launch()
    await until(async () => (await statusOf('/ready')) === 200)
    await expectLogins(node, 0)
  })

  it('imports again after a rollback to Kong, and warns if Kong keeps writing', async () => {
    const node = await prepareNode()
    await node.launch()
    await stop(node)
    await revokeInKong('key-0')
    expect(await troop(node, 'config', 'import-kong', '--dry-run')).to.include(
      'have changed since the import',
    )
    await node.launch()
    expect([await statusOfKey(node, 'key-0'), await statusOfKey(node, 'key-1')]).to.deep.equal([401, 200])

    await revokeInKong('key-1')
    await node.logged(/may differ from Kong's tables/)
    expect(await troop(node, 'status')).to.include('import-kong --replace')
  })

  it('serves an import made by the last release alongside that version, and replaces it only on request', async function () {
    const release = resources.adopt(await checkOutRelease(this, lastRelease.commit), (made) => made.remove())
    const [older, node] = [await prepareNode(), await prepareNode()]
    older.how = { checkout: release.dir }
    await older.launch()
    const exported = (await older.askGateway('GET', '/config?format=deck')).body.config
    await revokeInKong('key-0')
    expect(await troop(node, 'config', 'import-kong', '--dry-run')).to.include(
      'have changed since the import',
    )
    await node.launch()
    expect(node.output).to.include("Warning: Kong's tables have changed")
    expect(withoutChangedDefaults((await node.askGateway('GET', '/config?format=deck')).body.config))
      .to.equal(withoutChangedDefaults(exported))
      .and.include('key-0')

    await stop(older)
    await older.launch()
    for (const one of [older, node]) {
      const { headers } = await one.askGateway('PATCH', '/consumers/user-0', { custom_id: one.dir })
      expect(headers.get('x-troop-applied')).to.equal('2/2')
      await expectLogins(one, 0)
    }
    await troop(node, 'config', 'import-kong', '--replace')
    for (const one of [older, node]) {
      expect(await statusOfKey(one, 'key-0')).to.equal(401)
      await expectLogins(one, 1)
    }
  })
})
