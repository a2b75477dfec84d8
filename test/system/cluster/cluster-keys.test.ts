// Revoking a cluster key: when it takes effect, and what happens to the connections that were opened with it.
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { type Address, parseAddress } from '../../../src/base/net/address.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { generateKey, parseKeys } from '../../../src/cluster/transport/keys.ts'
import { connectPsk } from '../../../src/cluster/transport/tls.ts'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'
import { expectCorrectStatuses, KeyedCluster } from '../../support/cluster/keyed-cluster.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, lastRelease, type ReleasedCheckout } from '../../support/node/released-checkout.ts'
import { until } from '../../support/wait.ts'

describe('cluster keys', () => {
  let cluster: KeyedCluster
  let one: NodeProcess
  let two: NodeProcess
  /** Reaches Postgres through `wire`. */
  let remote: NodeProcess
  let wire: TcpProxy
  let release: ReleasedCheckout | undefined

  before(async function () {
    cluster = await KeyedCluster.start(this)
    wire = await TcpProxy.to('127.0.0.1', cluster.postgres.port)
    one = await addNode(cluster.postgres.port)
    await one.launch()
    await cluster.configure(one)
    two = await addNode(cluster.postgres.port)
    remote = await addNode(wire.port)
    await Promise.all([two.launch(), remote.launch()])
  })
  beforeEach(() => cluster.settled())
  afterEach(() => wire.resume())
  after(async () => {
    await cluster?.remove()
    await wire?.stop()
    await release?.remove()
  })

  async function addNode(port: number): Promise<NodeProcess> {
    const postgres = { host: '127.0.0.1', port, user: 'gateway', password: 'secret', database: 'gateway' }
    const node = await NodeProcess.prepare(postgres, { cluster: patientCluster })
    cluster.nodes.push(node)
    return node
  }

  const storedKey = () => cluster.sql('select secret from cluster')
  const nameOf = async (node: NodeProcess) => (await node.askGateway('GET', '/cluster')).body.node
  const receiptOf = (node: NodeProcess) => readFile(workingDirAt(join(node.dir, 'work')).receiptFile, 'utf8')

  function accepts(node: NodeProcess, key: string): Promise<boolean> {
    const socket = connectPsk(parseAddress(node.clusterAddress) as Address, parseKeys([key])[0])
    return new Promise<boolean>((resolve) => {
      socket.once('secureConnect', () => resolve(true)).on('error', () => resolve(false))
    }).finally(() => socket.destroy())
  }

  async function rotate() {
    const { code, stdout } = await cluster.troop(one, 'cluster', 'rotate-key', '--json')
    return { code, ...JSON.parse(stdout) }
  }

  async function restart(node: NodeProcess): Promise<void> {
    await cluster.kill(node)
    await node.launch()
  }

  /** Expects correct responses and complete writes on all nodes while `change` runs, and right after it. */
  async function expectNoInterruption(change: () => Promise<void>): Promise<void> {
    const { nodes } = cluster
    const results = new Set<string>()
    let isOver = false
    const writers = nodes.map(async (node) => {
      for (; !isOver; await systemClock.sleep(200)) results.add(await cluster.write(node))
      results.add(await cluster.write(node))
    })
    try {
      expectCorrectStatuses(await cluster.underTraffic(nodes, change))
    } finally {
      isOver = true
      await Promise.all(writers)
    }
    expect([...results]).to.deep.equal([`201 ${nodes.length}/${nodes.length}`])
  }

  /**
   * Creates an API key. Returns how many nodes applied the write, and the status that `remote` gives to that
   * key.
   */
  async function shareSecret(key: string) {
    const { headers } = await one.askGateway('POST', '/consumers/caller-0/key-auth', { key })
    const { status } = await remote.call('/shop', { headers: { apikey: key } })
    return [headers.get('x-troop-applied'), status]
  }

  describe('the key in Postgres', () => {
    it('is replaced under traffic, and the old key is rejected by all nodes when the command returns', async () => {
      const old = await storedKey()
      const confirmed = (await Promise.all(cluster.nodes.map(nameOf))).sort()
      await expectNoInterruption(async () => {
        expect(await rotate()).to.deep.equal({ code: 0, confirmed, lagging: [] })
        for (const node of cluster.nodes) expect(await accepts(node, old)).to.equal(false)
      })
      const fresh = await storedKey()
      for (const node of cluster.nodes) {
        expect(await accepts(node, fresh)).to.equal(true)
        expect(await receiptOf(node))
          .to.include(fresh)
          .and.not.include(old)
        expect(node.output).to.not.include(fresh)
      }
    })

    it('shuts out a connected node that cannot read the new key, until it reaches Postgres', async () => {
      const name = await nameOf(remote)
      wire.isolate()
      expect(await shareSecret('before-rotation')).to.deep.equal(['3/3', 200])
      expect(await rotate()).to.deep.include({ code: 1, lagging: [name] })
      expect(await shareSecret('after-rotation')).to.deep.equal(['2/3', 401])
      expect(await accepts(remote, await storedKey())).to.equal(false)
      wire.reconnect()
      await cluster.settled()
      expect(await shareSecret('after-return')).to.deep.equal(['3/3', 200])
    })

    it('is not reverted to a replaced key by a database restore', async () => {
      const dump = join(one.dir, 'troop.dump')
      const dumped = await storedKey()
      await cluster.client('pg_dump', '-Fc', '-f', dump, 'gateway')
      expect(await rotate()).to.include({ code: 0 })
      await cluster.loseDatabase()
      await cluster.client('pg_restore', '--single-transaction', '-d', 'gateway', dump)
      await until(async () => (await storedKey()) !== dumped)
      await cluster.settled()
      for (const node of cluster.nodes) expect(await accepts(node, dumped)).to.equal(false)
    })

    it('is replaced under traffic in a cluster with a node of the last release', async function () {
      release = await checkOutRelease(this, lastRelease.commit)
      const older = await addNode(cluster.postgres.port)
      older.how = { checkout: release.dir }
      try {
        await older.launch()
        await cluster.settled()
        const [old, name] = [await storedKey(), await nameOf(older)]
        await expectNoInterruption(async () => {
          expect((await rotate()).confirmed).to.include(name)
        })
        for (const node of cluster.nodes) expect(await accepts(node, old)).to.equal(false)
      } finally {
        await cluster.removeNode(older)
      }
    })
  })

  describe('a key in cluster.encrypt', () => {
    let key = generateKey(systemRandom)
    const keyFile = () => join(two.dir, 'cluster-keys')

    before(async () => {
      await writeFile(keyFile(), key)
      await two.configure({ cluster: { ...patientCluster, encrypt_file: keyFile() } })
      for (const node of [one, remote])
        await node.configure({ cluster: { ...patientCluster, encrypt: [key] } })
      await Promise.all(cluster.nodes.map(restart))
    })

    /** `two` finds the keys in its file, and the others get a reload. */
    async function setKeys(node: NodeProcess, encrypt: string[]): Promise<void> {
      const from = node.output.length
      if (node === two) await writeFile(keyFile(), encrypt.join('\n'))
      else {
        await node.configure({ cluster: { ...patientCluster, encrypt } })
        node.signal('SIGHUP')
      }
      await node.logged(/"msg":"(reloaded|secrets read again)"/, from)
    }

    it('makes rotate-key refuse to run and print the manual steps', async () => {
      const before = await storedKey()
      const { code, stdout } = await cluster.troop(one, 'cluster', 'rotate-key')
      expect(code).to.equal(1)
      expect(stdout).to.include('cluster.encrypt').and.include('troop cluster keygen')
      expect(await storedKey()).to.equal(before)
    })

    it('is replaced under traffic by the three manual steps', async () => {
      const old = key
      key = generateKey(systemRandom)
      await expectNoInterruption(async () => {
        for (const keys of [[old, key], [key, old], [key]])
          for (const node of cluster.nodes) await setKeys(node, keys)
      })
      for (const node of cluster.nodes) expect(await accepts(node, old)).to.equal(false)
    })

    it('loses its open connections as soon as it is removed, by a reload or from the file', async () => {
      wire.isolate()
      expect(await shareSecret('before-removal')).to.deep.equal(['3/3', 200])
      const fresh = generateKey(systemRandom)
      for (const keys of [[key, fresh], [fresh]]) for (const node of [one, two]) await setKeys(node, keys)
      const [shared, written] = await Promise.all([shareSecret('after-removal'), cluster.write(two)])
      expect(shared).to.deep.equal(['2/3', 401])
      expect(written).to.equal('201 2/3')
    })
  })
})
