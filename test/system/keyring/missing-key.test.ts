// Nodes with sealed (encrypted) local copies: what their disks reveal, and that they recover fully once a
// missing key is back.
import { existsSync } from 'node:fs'
import { cp, link, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { Keyring } from '../../../src/base/keyring.ts'
import { readReceipt } from '../../../src/catalog/local-copy/receipt-file.ts'
import { readCopyId } from '../../../src/node/control/token.ts'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'
import { loadConfig } from '../../../src/settings/config.ts'
import { exportWholeCopy } from '../../support/admin/exports.ts'
import { expectCorrectStatuses, KeyedCluster, takeReport } from '../../support/cluster/keyed-cluster.ts'
import { freeAddress } from '../../support/network/free-port.ts'
import { type TestKey, testKey } from '../../support/node/keyring.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { nameOf } from '../../support/node/remote-planes.ts'
import { eventually, until } from '../../support/wait.ts'

const [first, second, foreign] = [testKey('first'), testKey('second'), testKey('foreign')]
const [third, fourth] = [testKey('third'), testKey('fourth')]

describe('nodes with encrypted local copies', () => {
  let cluster: KeyedCluster
  let one: NodeProcess
  let two: NodeProcess

  before(async function () {
    cluster = await KeyedCluster.start(this)
    one = await addNode()
    await one.launch()
    // A new datastore takes the first key, but the copies must start unencrypted.
    await activate('none')
    await cluster.configure(one)
    two = await addNode()
    await two.launch()
    await cluster.settled()
  })
  after(() => cluster?.remove())

  const dirOf = (node: NodeProcess) => workingDirAt(join(node.dir, 'work'))
  const setAsideOf = (node: NodeProcess) => `${dirOf(node).copyDir}-set-aside`
  const keyFileOf = (node: NodeProcess) => join(node.dir, 'keyring')
  const statusOf = async (node: NodeProcess, apikey: string) =>
    (await node.call('/shop', { headers: { apikey } })).status
  const exportOf = async (node: NodeProcess) => (await node.askGateway('GET', '/config')).body.config
  const giveKeys = (node: NodeProcess, ...keys: TestKey[]) =>
    writeFile(keyFileOf(node), keys.map(({ text }) => `${text}\n`).join(''))

  async function addNode(): Promise<NodeProcess> {
    const node = await cluster.addNode()
    await giveKeys(node, first, second)
    // A node that waits prints no address.
    await node.configure({ keyring_keys_file: keyFileOf(node), admin_listen: await freeAddress() })
    return node
  }

  async function replaceKeys(node: NodeProcess, ...keys: TestKey[]): Promise<void> {
    const from = node.output.length
    await giveKeys(node, ...keys)
    await node.logged(/secrets read again/, from)
  }

  async function activate(key: string): Promise<void> {
    const { status, text } = await one.askGateway('POST', '/keyring/activate', { key })
    expect(status, text).to.equal(200)
  }

  async function addKey(key: string): Promise<void> {
    const { status, text } = await one.askGateway('POST', '/consumers/caller-0/key-auth', { key })
    expect(status, text).to.equal(201)
  }

  /** Returns the files of the working directory that have one of the strings. */
  async function filesWith(node: NodeProcess, ...texts: string[]): Promise<string[]> {
    const { path } = dirOf(node)
    const found: string[] = []
    for (const name of await readdir(path, { recursive: true })) {
      // The node may delete a file meanwhile, and some entries are folders.
      const bytes = await readFile(join(path, name)).catch(() => undefined)
      if (texts.some((text) => bytes?.includes(text))) found.push(name)
    }
    return found
  }

  async function receiptOf(node: NodeProcess) {
    const { receiptFile, controlFile } = dirOf(node)
    return readReceipt(receiptFile, await readCopyId(controlFile), new Keyring([first.text, second.text]))
  }

  /** Launches a node that must wait for `key`. The result resolves when the node serves. */
  async function launchWaiting(node: NodeProcess, key: TestKey) {
    const before = await receiptOf(node)
    const started = node.launch()
    started.catch(() => undefined)
    await Promise.race([node.logged(/Waiting for Postgres/), started])
    const reason = `sealed with the key ${key.id}`
    expect(node.output).to.include(reason).and.not.include('Started')
    const [status, ready] = [await cluster.troop(node, 'status'), await node.askGateway('GET', '/ready')]
    expect([status.code, ready.status]).to.deep.equal([1, 503])
    for (const text of [status.stdout, ready.text]) expect(text).to.include(reason)
    expect(await receiptOf(node)).to.deep.equal(before)
    return { started }
  }

  /** A node that has started from its copy registers again, and a write in that moment does not count it. */
  async function settled(): Promise<void> {
    if (two.output.includes('started from the local copy')) await two.logged(/local copy is completed/)
    await cluster.settled()
  }

  async function leave(node: NodeProcess): Promise<void> {
    node.signal('SIGTERM')
    await node.ended()
  }

  function untilReady(node: NodeProcess): Promise<void> {
    return until(async () => (await node.askGateway('GET', '/ready')).status === 200)
  }

  /** Removes the second node, which does not respond, activates a key that it lacks, and revokes `apikey`. */
  async function rotateWithoutTwo(former: TestKey, key: TestKey, apikey: string): Promise<void> {
    await replaceKeys(one, former, key)
    expect((await one.askGateway('DELETE', `/cluster/nodes/${await nameOf(two)}`)).status).to.be.below(300)
    await activate(key.id)
    const { headers } = await one.askGateway('DELETE', `/key-auths/${apikey}`)
    expect(headers.get('x-troop-applied')).to.equal('1/1')
  }

  async function restore(dump: string): Promise<void> {
    await cluster.loseDatabase()
    await cluster.client('pg_restore', '--single-transaction', '-d', 'gateway', dump)
  }

  it('keep later secrets out of an unencrypted copy, and delete it once the encrypted copy is complete', async () => {
    expect(await filesWith(one, '"key-398"')).to.not.deep.equal([])
    // This node will find the activation and the secret in the log, after the position of its unencrypted
    // copy.
    await leave(two)
    await activate(first.id)
    await addKey('later-secret')
    // A hard link keeps the unencrypted file, and all that the node writes to it, after the node has deleted
    // it.
    const witness = join(dirOf(two).path, 'witness')
    await link(join(dirOf(two).copyDir, 'rows.db'), witness)
    await two.launch()
    await settled()
    expect(await filesWith(two, 'key-398')).to.deep.equal(['witness'])
    expect(await filesWith(two, 'later-secret')).to.deep.equal([])
    await rm(witness)
    const secret = (await receiptOf(one))?.registration.credentials.secret as string
    expect(secret).to.not.include('$troop$')
    for (const node of cluster.nodes) {
      expect(await statusOf(node, 'later-secret')).to.equal(200)
      expect(await filesWith(node, 'later-secret', 'key-398', secret, first.text)).to.deep.equal([])
    }
  })

  it('wait for a missing key while Postgres is reachable, and start when it is added', async () => {
    await replaceKeys(two, foreign)
    const refused = await cluster.troop(two, 'restart')
    expect([refused.code, refused.stdout.includes(first.id)], refused.stdout).to.deep.equal([1, true])
    await cluster.kill(two)
    const { started } = await launchWaiting(two, first)
    await giveKeys(two, first, second)
    await started
    await settled()
    expect(await exportOf(two)).to.equal(await exportOf(one))
    expect(existsSync(setAsideOf(two))).to.equal(false)
  })

  it('wait in an outage for the key of the copy, and then serve, read and export from it', async () => {
    const exported = await exportOf(two)
    await cluster.postgres.stop()
    await cluster.kill(two)
    await giveKeys(two, foreign)
    const { started } = await launchWaiting(two, first)
    const refused = await cluster.troop(two, 'config', 'export', '--copy')
    expect([refused.code, refused.stdout.includes('later-secret')]).to.deep.equal([1, false])
    const exporting = exportWholeCopy(dirOf(two).copyDir, await loadConfig({ path: two.configPath }))
    expect(await exporting.catch(String)).to.include(`sealed with the key ${first.id}`)

    await giveKeys(two, first, second)
    await started
    expectCorrectStatuses(await cluster.visit(two))
    expect(await statusOf(two, 'later-secret')).to.equal(200)
    expect((await two.askGateway('GET', '/key-auths/later-secret')).body.key).to.equal('later-secret')
    expect(await exportOf(two)).to.equal(exported)
    expect((await cluster.troop(two, 'config', 'export', '--copy')).stdout).to.include('key: later-secret')
    const secret = (await receiptOf(two))?.registration.credentials.secret as string
    expect(await filesWith(two, 'later-secret', secret)).to.deep.equal([])
    await cluster.postgres.start()
    await settled()
  })

  it('fetch the encrypted events that a copy lacks from another node', async () => {
    const { copyDir } = dirOf(two)
    const older = join(two.dir, 'older')
    two.signal('SIGSTOP')
    await cp(copyDir, older, { recursive: true, filter: (path) => !path.endsWith('receipt') })
    two.signal('SIGCONT')
    await addKey('fetched-secret')
    const revoked = await one.askGateway('DELETE', '/consumers/caller-0/key-auth/later-secret')
    expect(revoked.headers.get('x-troop-applied')).to.equal('2/2')
    await cluster.postgres.stop()
    await cluster.kill(two)
    // The disk has lost the last commits of the rows.
    await cp(older, copyDir, { recursive: true })
    await two.launch()
    expect([await statusOf(two, 'fetched-secret'), await statusOf(two, 'later-secret')]).to.deep.equal([
      200, 401,
    ])
    expect((await two.askGateway('GET', '/key-auths/fetched-secret')).status).to.equal(200)
    expect(await filesWith(two, 'fetched-secret')).to.deep.equal([])
    await cluster.postgres.start()
    await settled()
  })

  it('keep their copies after a dump is restored, and serve nothing until they have its key', async () => {
    const dump = join(one.dir, 'first.dump')
    await cluster.client('pg_dump', '-Fc', '-f', dump, 'gateway')
    await activate(second.id)
    await addKey('lost-secret')
    await settled()
    await replaceKeys(two, second)
    const copyId = (await receiptOf(two))?.copyId

    const statuses = await cluster.underTraffic([one], async () => {
      await restore(dump)
      await eventually(async () => expect(await statusOf(one, 'lost-secret')).to.equal(401))
      await until(async () => (await cluster.conditionOf(two)) === 'key-missing')
      expect((await two.askGateway('GET', '/health')).text + two.output).to.include(`the key ${first.id}`)
      expect([await statusOf(two, 'lost-secret'), (await receiptOf(two))?.copyId]).to.deep.equal([
        503,
        copyId,
      ])
      await replaceKeys(two, first, second)
      await untilReady(two)
      await settled()
    })
    expectCorrectStatuses(statuses)
    for (const node of cluster.nodes) {
      expect([await statusOf(node, 'fetched-secret'), await statusOf(node, 'lost-secret')]).to.deep.equal([
        200, 401,
      ])
      expect(await filesWith(node, 'lost-secret', 'fetched-secret')).to.deep.equal([])
      expect(JSON.stringify((await takeReport(node)).differences)).to.include('keyauth_credentials')
      const [kept = ''] = await readdir(setAsideOf(node))
      const folder = join(setAsideOf(node), kept)
      const { stdout } = await cluster.troop(node, 'config', 'export', '--copy', '--copy-dir', folder)
      expect(stdout).to.include('key: lost-secret')
      await rm(setAsideOf(node), { recursive: true })
    }
  })

  it('start from Postgres without the key of an old copy, and set that copy aside', async () => {
    await leave(two)
    await activate(second.id)
    await giveKeys(two, second)
    await two.launch()
    await settled()
    expect(two.output).to.include(`sealed with the key ${first.id}`).and.include('local copy set aside')
    expectCorrectStatuses(await cluster.visit(two))

    await giveKeys(two, first, second)
    const [kept = ''] = await readdir(setAsideOf(two))
    const folder = join(setAsideOf(two), kept)
    const { stdout } = await cluster.troop(two, 'config', 'export', '--copy', '--copy-dir', folder)
    expect(stdout).to.include('key: fetched-secret')
  })

  it('serve nothing after a rotation that they have missed while paused, until they have its key', async () => {
    expect(await statusOf(two, 'key-0')).to.equal(200)
    two.signal('SIGSTOP')
    await rotateWithoutTwo(second, third, 'key-0')
    two.signal('SIGCONT')
    await until(async () => (await cluster.conditionOf(two)) === 'key-missing')
    const refused = await two.call('/shop', { headers: { apikey: 'key-0' } })
    expect(`${refused.status} ${refused.text}`).to.match(/^503 .*cannot register/)
    const [status, ready] = [await cluster.troop(two, 'status'), await two.askGateway('GET', '/ready')]
    expect([status.code, ready.status]).to.deep.equal([1, 503])
    for (const text of [status.stdout, ready.text]) expect(text).to.include(`sealed with the key ${third.id}`)

    await replaceKeys(two, second, third)
    const seen = new Set<number>()
    await until(async () => seen.add(await statusOf(two, 'key-0')).has(401))
    expect([...seen]).to.not.include(200)
    await settled()
  })

  it('do not start from a copy after a missed rotation, even if Postgres then fails', async () => {
    await cluster.kill(two)
    await rotateWithoutTwo(third, fourth, 'key-2')
    const { copyId } = (await receiptOf(two)) ?? {}
    const started = two.launch()
    await Promise.race([started, two.logged(/Waiting for Postgres/)])
    expect(two.output).to.include(`sealed with the key ${fourth.id}`).and.not.include('Started')
    expect((await two.askGateway('GET', '/ready')).text).to.include(`sealed with the key ${fourth.id}`)
    // Without a lease, no later run starts from this copy either.
    await eventually(async () => expect(await receiptOf(two)).to.include({ copyId, leaseEndsAt: null }))

    await cluster.postgres.stop()
    await replaceKeys(two, third, fourth)
    expect((await two.askGateway('GET', '/ready')).status).to.equal(503)
    await cluster.postgres.start()
    await started
    expect([await statusOf(two, 'key-2'), await statusOf(two, 'key-4')]).to.deep.equal([401, 200])
    await settled()
  })

  it('keep serving if they are connected to the datastore of another cluster whose key they lack', async () => {
    for (const node of cluster.nodes) node.signal('SIGSTOP')
    await cluster.sql(`update cluster set id = gen_random_uuid();
      insert into datastore_keyring values (1000000, '${foreign.id}', '{}')`)
    // Nodes inspect a server that has restarted before their next statement, as they do another server.
    await cluster.postgres.stop()
    await cluster.postgres.start()
    for (const node of cluster.nodes) node.signal('SIGCONT')
    for (const node of cluster.nodes) {
      await until(async () => (await cluster.conditionOf(node)) === 'key-missing')
      expect(await statusOf(node, 'key-4')).to.equal(200)
    }
  })
})
