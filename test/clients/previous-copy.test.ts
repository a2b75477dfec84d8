// A node that restarts beside a Postgres that has a damaged table, or has lost rows.
import { readdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import {
  callers,
  expectCorrectStatuses,
  KeyedCluster,
  takeReport,
  withoutEvents,
} from '../support/cluster/keyed-cluster.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { eventually } from '../support/wait.ts'

const keys = 'gateway_keyauth_credentials'

describe('the previous local copy after a restart', () => {
  let cluster: KeyedCluster
  let node: NodeProcess
  const statusOf = async (apikey: string) => (await node.call('/shop', { headers: { apikey } })).status
  const problems = async () => (await node.askGateway('GET', '/cluster/problems')).text
  const dump = () => join(node.dir, 'dump')

  before(async function () {
    cluster = await KeyedCluster.start(this)
    node = await cluster.addNode()
    await node.launch()
    await cluster.configure(node)
    await cluster.settled()
    await cluster.client('pg_dump', '-F', 'custom', '-f', dump(), 'gateway')
  })
  after(() => cluster?.remove())

  async function restart(meanwhile?: () => Promise<unknown>): Promise<void> {
    await cluster.kill(node)
    await meanwhile?.()
    await node.launch()
  }

  async function exported(): Promise<string> {
    const { code, stdout } = await cluster.troop(node, 'config', 'export', '--copy')
    expect(code).to.equal(0)
    return stdout
  }

  async function restore(): Promise<void> {
    await cluster.loseDatabase()
    await cluster.client('pg_restore', '--single-transaction', '-d', 'gateway', dump())
  }

  /** A node serves while it fills and compares its new copy, and reports a loss only afterwards. */
  async function untilReported(): Promise<void> {
    await cluster.settled()
    await eventually(async () => expect(await problems()).to.include('has lost changes'))
  }

  it('serves lookups for a damaged table after each restart, without the key that was revoked meanwhile', async () => {
    const file = await cluster.sql(
      `select current_setting('data_directory') || '/' || pg_relation_filepath('${keys}')`,
    )
    await restart(async () => {
      await cluster.sql(`delete from ${keys} where key = 'key-398'`)
      await cluster.sql('checkpoint')
      await rename(file, `${file}.away`)
    })
    expectCorrectStatuses(await cluster.visit(node))
    expect(await statusOf('key-398')).to.equal(401)
    // Without its receipt (the on-disk record of acknowledged changes), the node begins a new copy.
    await restart(() => rm(join(node.dir, 'work', 'copy', 'receipt')))
    expectCorrectStatuses(await cluster.visit(node))
    expect(await statusOf('key-398')).to.equal(401)
    await eventually(async () =>
      expect((await node.askGateway('GET', '/health')).body.copy).to.equal('failed'),
    )
    await restart()
    expectCorrectStatuses(await cluster.visit(node))
    expect(await exported())
      .to.include('key-396')
      .and.not.include('key-398')
    await rename(`${file}.away`, file)
    await cluster.settled()
    expect(await readdir(join(node.dir, 'work'))).to.not.include('copy-set-aside')
  })

  it('reveals a revocation that a restore has undone, although the node has restarted since', async () => {
    await restore()
    await untilReported()
    expect(await statusOf('key-398')).to.equal(200)
    expect(await problems())
      .to.include('has lost changes')
      .and.not.include('incomplete')
    const { complete, differences } = await takeReport(node)
    expect(complete).to.equal(true)
    const revived = differences.filter(({ entity }: { entity: string }) => entity === keys)
    expect(revived).to.have.length(1)
    expect(revived[0]).to.include({ operation: 'delete', new: null })
  })

  it('is set aside and reported if a table has lost its rows without change log events', async () => {
    await restart(() => cluster.sql(withoutEvents(keys, `delete from ${keys}`)))
    await untilReported()
    expect((await takeReport(node)).differences).to.have.length(callers)
    const aside = join(node.dir, 'work', 'copy-set-aside')
    await node.logged(/local copy set aside/)
    const newest = join(aside, ...(await readdir(aside)).sort().slice(-1))
    expect((await cluster.troop(node, 'config', 'export', '--copy-dir', newest)).stdout).to.include('key-396')
  })

  it('makes the loss report state that it is incomplete if the copy is missing', async () => {
    await restart(() => Promise.all([rm(join(node.dir, 'work', 'copy', 'rows.db')), restore()]))
    await untilReported()
    expect(await problems()).to.include('this list is incomplete')
    expect(await takeReport(node)).to.include({ complete: false, differences: null })
  })
})
