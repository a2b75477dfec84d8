// A node that restarts while Postgres is up keeps its local copy, unless that would be wrong or slow.
import { execFile } from 'node:child_process'
import { readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import type { JsonObject } from '../../src/base/json.ts'
import { readCopyId } from '../../src/node/control/token.ts'
import { type WorkingDir, workingDirAt } from '../../src/node/host/working-dir.ts'
import { expectCorrectStatuses, KeyedCluster, withoutEvents } from '../support/cluster/keyed-cluster.ts'
import { erasureStep } from '../support/manual/erasure-steps.ts'
import { freeAddress } from '../support/network/free-port.ts'
import { testKey } from '../support/node/keyring.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { root } from '../support/sources.ts'

const keys = 'gateway_keyauth_credentials'
const routes = 'gateway_routes'
const pageBytes = 4096

describe('a restart with Postgres', () => {
  let cluster: KeyedCluster
  let node: NodeProcess
  let other: NodeProcess
  let dir: WorkingDir
  let settings: JsonObject = {}
  const statusOf = async (apikey: string, path = '/shop') =>
    (await node.call(path, { headers: { apikey } })).status
  const revoke = (key: string) => cluster.sql(`delete from ${keys} where key = '${key}'`)
  const configure = (more: JsonObject) => {
    settings = { ...settings, ...more }
    return node.configure(settings)
  }

  before(async function () {
    cluster = await KeyedCluster.start(this)
    node = await cluster.addNode()
    other = await cluster.addNode()
    dir = workingDirAt(join(node.dir, 'work'))
    await node.launch()
    await cluster.configure(node)
    await other.launch()
    await cluster.settled()
  })
  after(() => cluster?.remove())

  /** @param atOnce  runs as soon as the node serves */
  async function restart(
    meanwhile: () => Promise<unknown>,
    atOnce: () => Promise<unknown> = async () => {},
    signal: NodeJS.Signals = 'SIGTERM',
  ): Promise<'kept' | 'filled'> {
    const before = await readCopyId(dir.controlFile)
    node.signal(signal)
    await node.ended()
    await meanwhile()
    await node.launch()
    await atOnce()
    expectCorrectStatuses(await cluster.visit(node))
    await cluster.settled()
    return (await readCopyId(dir.controlFile)) === before ? 'kept' : 'filled'
  }

  const expectRevoked = (key: string) => async () => expect(await statusOf(key)).to.equal(401)

  /** Removes a row from the page that holds `text`, which no checksum shows. */
  async function damagePageWith(text: string): Promise<void> {
    const file = join(dir.copyDir, 'rows.db')
    const bytes = await readFile(file)
    for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + pageBytes)) {
      const count = at - (at % pageBytes) + 3
      bytes.writeUInt16BE(Math.max(0, bytes.readUInt16BE(count) - 1), count)
    }
    await writeFile(file, bytes)
  }

  for (const [signal, key] of [
    ['SIGTERM', 'key-398'],
    ['SIGKILL', 'key-396'],
  ] as const) {
    it(`keeps the local copy after ${signal}, and rejects a key that was revoked meanwhile`, async () => {
      expect(await restart(() => revoke(key), expectRevoked(key), signal)).to.equal('kept')
      expect(node.output).to.not.match(/full reload|serves from its local copy/)
      expect((await node.askGateway('GET', '/metrics')).text).to.match(/log_loads_total\{reason="start"\} 1/)
    })
  }

  it('keeps the local copy after a change of address, name and Postgres user', async () => {
    const move = async () => {
      await cluster.sql(`create role deputy login password 'secret' in role gateway`)
      await cluster.sql('alter role deputy set role gateway')
      await configure({
        cluster_listen: await freeAddress(),
        postgres: { url: cluster.url.replace('//gateway', '//deputy') },
      })
      await rm(dir.nameFile)
      await revoke('key-394')
    }
    expect(await restart(move, expectRevoked('key-394'))).to.equal('kept')
  })

  it('serves the routes and keys of Postgres after edits that bypassed the change log', async () => {
    const edit = async () => {
      await cluster.sql(withoutEvents(routes, `update ${routes} set paths = '["/shop", "/store"]'`))
      await cluster.sql(withoutEvents(keys, `update ${keys} set key = 'other' where key = 'key-392'`))
    }
    await restart(edit, async () => {
      expect(await statusOf('other', '/store')).to.equal(200)
      expect(await statusOf('key-392')).to.equal(401)
    })
    expect(node.output).to.include('differs from the datastore')
  })

  for (const [table, text] of Object.entries({ routes: '"/shop"', keys: '"key-390"' })) {
    it(`fills a new local copy if a page of ${table} is damaged`, async () => {
      const served = async () => expect(await statusOf('key-390')).to.equal(200)
      expect(await restart(() => damagePageWith(text), served)).to.equal('filled')
    })
  }

  it('fills a new local copy instead of applying a long backlog', async () => {
    const churn = () =>
      cluster.sql(`do $$ begin for i in 1..130 loop
        update gateway_consumers set custom_id = i || username; commit;
      end loop; end $$`)
    expect(await restart(churn)).to.equal('filled')
    expect(node.output).to.not.include('"reason":"local-copy"')
  })

  it('fills a new local copy if the start migrates a plugin', async () => {
    const add = () => configure({ custom_plugins: [join(root, 'test/support/plugins/api-badges.ts')] })
    expect(await restart(add)).to.equal('filled')
  })

  it('leaves no deleted consumer in the local copy of a node that was stopped during an erasure', async () => {
    const erase = async () => {
      await cluster.sql(`delete from gateway_consumers where username = 'caller-388'`)
      await writeFile(join(node.dir, 'step.sql'), erasureStep(2))
      await cluster.client('psql', '-X', '-v', 'ON_ERROR_STOP=1', '-f', join(node.dir, 'step.sql'), 'gateway')
    }
    expect(await restart(erase, expectRevoked('key-388'))).to.equal('filled')
    await promisify(execFile)('sh', ['-c', erasureStep(5)], { cwd: dir.path })
    expect(await filesWith('caller-388')).to.deep.equal([])
    expect(await filesWith('caller-386')).to.not.deep.equal([])
  })

  it('creates an encrypted local copy if the keyring was activated meanwhile, and keeps that copy at the next restart', async () => {
    const key = testKey('first')
    const activate = async () => {
      await configure({ keyring_keys: [key.text] })
      await other.configure({ keyring_keys: [key.text], custom_plugins: settings.custom_plugins ?? [] })
      other.signal('SIGHUP')
      await other.logged(/reloaded/)
      const { status, text } = await other.askGateway('POST', '/keyring/activate', { key: key.id })
      expect(status, text).to.equal(200)
    }
    expect(await restart(activate)).to.equal('filled')
    expect(await filesWith('key-386')).to.deep.equal([])
    expect(await restart(async () => {})).to.equal('kept')
  })

  async function filesWith(text: string): Promise<string[]> {
    const entries = await readdir(dir.path, { recursive: true, withFileTypes: true })
    const files = entries
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name))
    const contents = await Promise.all(files.map((file) => readFile(file)))
    return files.filter((_, i) => contents[i]?.includes(text))
  }
})
