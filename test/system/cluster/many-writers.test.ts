// Ten writers on three real nodes at once, so that their writes share pushes and receipts.
import { expect } from 'chai'
import { type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { checkOutRelease, lastRelease } from '../../support/node/released-checkout.ts'
import { eventually, until } from '../../support/wait.ts'

const writers = 10

describe('ten writers on all nodes', () => {
  const resources = new AsyncDisposableStack()
  let server: TestServer
  let group: NodeGroup
  let serial = 0

  before(async () => {
    server = resources.adopt(await testServer({ synchronous_commit: 'on' }), (made) => made.remove())
    group = resources.adopt(await NodeGroup.make(await server.database()), (made) => made.remove())
    for (let count = 0; count < 3; count++) await group.start()
    await untilAllMet()
    const ask = nodeAt(0).askGateway.bind(nodeAt(0))
    await ask('POST', '/routes', { paths: ['/'] })
    await ask('POST', '/plugins', { name: 'key-auth' })
    await ask('POST', '/plugins', { name: 'request-termination', config: { status_code: 200 } })
    await ask('POST', '/consumers', { username: 'ada' })
  })
  after(() => resources.disposeAsync())

  const nodeAt = (index: number) => group.nodes[index % group.nodes.length] as NodeProcess
  const allWriters = (write: (node: NodeProcess) => Promise<void>) =>
    Promise.all(Array.from({ length: writers }, (_, i) => write(nodeAt(i))))
  const statusesOf = (key: string) =>
    Promise.all(group.nodes.map(async (node) => (await node.call(`/?apikey=${key}`)).status))

  async function untilAllMet(): Promise<void> {
    for (const node of group.nodes)
      await eventually(async () =>
        expect((await node.ask('GET', '/cluster?status=alive')).body.total).to.equal(group.nodes.length),
      )
  }

  /** Each key is in the caches of all nodes when it is revoked. */
  async function expectRevocations(count: number): Promise<void> {
    const last = serial + count
    const all = group.nodes.length
    await allWriters(async (node) => {
      while (serial < last) {
        const key = `key-${serial++}`
        for (const [method, path, body, status] of [
          ['POST', '/consumers/ada/key-auth', { key }, 200],
          ['DELETE', `/key-auths/${key}`, undefined, 401],
        ] as const) {
          const { headers, text } = await node.askGateway(method, path, body)
          expect(headers.get('x-troop-applied'), text).to.equal(`${all}/${all}`)
          expect(await statusesOf(key), `after ${method} of ${key}`).to.deep.equal(Array(all).fill(status))
        }
      }
    })
  }

  it('get no stale response after any of 5,000 revocations', () => expectRevocations(5000)).timeout(900_000)

  it('keep their own outcomes if all want the same name', async () => {
    for (let round = 0; round < 20; round++) {
      const statuses: number[] = []
      await allWriters(async (node) => {
        statuses.push((await node.askGateway('POST', '/consumers', { username: `twin-${round}` })).status)
      })
      expect(statuses.sort()).to.deep.equal([201, ...Array(writers - 1).fill(409)])
    }
  })

  it('lose no confirmed write while nodes and Postgres are killed', async () => {
    const confirmed: string[] = []
    /** A writer whose request has failed waits for the repair. */
    let repair = Promise.resolve()
    let isOver = false
    const writing = allWriters(async (node) => {
      while (!isOver) {
        const key = `key-${serial++}`
        const ask = async () => node.askGateway('POST', '/consumers/ada/key-auth', { key })
        if ((await ask().catch(() => undefined))?.status === 201) confirmed.push(key)
        else await repair
      }
    })
    const killPostgres = () => server.kill().then(() => server.start())
    const killNode = (node: NodeProcess) => () => {
      node.signal('SIGKILL')
      return node.revive()
    }
    try {
      for (const kill of group.nodes.flatMap((node) => [killNode(node), killPostgres])) {
        const before = confirmed.length
        await until(() => confirmed.length > before + 100)
        repair = kill()
        await repair
      }
    } finally {
      isOver = true
      await writing
    }
    const stored = await group.database.query('select key from gateway_keyauth_credentials')
    expect([...new Set(confirmed).difference(new Set(stored.map(({ key }) => key)))]).to.deep.equal([])
    await eventually(async () => {
      const { headers } = await nodeAt(0).askGateway('POST', '/consumers', { username: `last-${serial++}` })
      expect(headers.get('x-troop-applied')).to.equal('3/3')
    })
    for (const key of confirmed) expect(await statusesOf(key), key).to.deep.equal([200, 200, 200])
  })

  it(`have each write confirmed by a node of ${lastRelease.version}, which writes too`, async function () {
    const release = await checkOutRelease(this, lastRelease.commit)
    resources.defer(() => release.remove())
    await group.start({}, { checkout: release.dir })
    await untilAllMet()
    await expectRevocations(300)
  })
})
