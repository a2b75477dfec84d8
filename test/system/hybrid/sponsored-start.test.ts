// Data planes with an empty disk start while Postgres is stopped or read-only. The tests build on each other.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { secretsIn } from '../../support/model/secret-search.ts'
import { freeAddress } from '../../support/network/free-port.ts'
import { testKey } from '../../support/node/keyring.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { linkAddress, Planes } from '../../support/node/planes.ts'
import {
  applyToAll,
  nameOf,
  tracesOf,
  untilCurrent,
  untilResumable,
  writeToAll,
} from '../../support/node/remote-planes.ts'
import { expectWaiting, troopOn } from '../../support/node/sponsoring.ts'
import { credentialKinds } from '../../support/plugins/credentials.ts'
import { Traffic } from '../../support/proxy/traffic.ts'
import { eventually } from '../../support/wait.ts'

const key = testKey('sponsored')
const kinds = credentialKinds.filter(({ isForRoutes }) => isForRoutes)
const shown = { name: 'a-valid-credential', secret: 'a-valid-secret', by: 'ada' }

describe('a new data plane during a Postgres outage', () => {
  let server: TestServer
  let planes: Planes
  let controlPlane: NodeProcess
  let dataPlane: NodeProcess

  before(async () => {
    server = await testServer()
    planes = await Planes.make(await server.database())
    controlPlane = await planes.startControlPlane()
    const routes = kinds.map(({ plugin, config }) => ({
      paths: [`/${plugin}`],
      protocols: ['http'],
      plugins: [{ name: plugin, config: config?.(shown.name) ?? {} }],
    }))
    await applyToAll(controlPlane, {
      services: [{ name: 'shop', url: planes.group.upstream.url, routes }],
      consumers: [{ username: 'ada', keyauth_credentials: [{ key: 'first' }, { key: 'second' }] }],
    })
    for (const { plugin, name, secret, needs, collection } of kinds) {
      const owner =
        needs && (await writeToAll(controlPlane, `POST /consumers/ada/${plugin}`, needs('ada').attributes))
      await writeToAll(controlPlane, `POST ${collection?.path ?? `/consumers/ada/${plugin}`}`, {
        [name]: shown.name,
        ...(secret && { [secret]: shown.secret }),
        ...(collection && { ...collection.attributes, [collection.owner]: { id: owner.id } }),
      })
    }
    await untilResumable(controlPlane)
    await server.stop()
  })
  after(async () => {
    await server?.start().catch(() => undefined)
    await planes?.remove()
    await server?.remove()
  })

  const statusOf = async (node: NodeProcess, apikey: string) =>
    (await node.call('/key-auth', { headers: { apikey } })).status

  async function expectCredentials(node: NodeProcess): Promise<void> {
    for (const { plugin, show } of kinds) {
      const ask = async (name: string) =>
        (await node.call(`/${plugin}`, { headers: show({ ...shown, name }) })).status
      expect([await ask(shown.name), await ask('unknown')], plugin).to.deep.equal([200, 401])
    }
  }

  async function quit(node: NodeProcess): Promise<void> {
    node.signal('SIGQUIT')
    expect(await node.ended()).to.equal(0)
  }

  it('becomes ready, and accepts each kind of credential', async () => {
    dataPlane = await planes.startDataPlane([controlPlane], { cluster: {} })
    expect(dataPlane.output).to.include('Postgres is unavailable: the node serves a copy from its sponsor')
    expect((await fetch(`http://${dataPlane.listeners.status_listen}/status/ready`)).status).to.equal(200)
    await expectCredentials(dataPlane)
  })

  it('is shown with its sponsor, the control plane that vouches for it', async () => {
    const [name, sponsor] = [await nameOf(dataPlane), await nameOf(controlPlane)]
    const members = JSON.parse(await troopOn(controlPlane, 'cluster', 'members', '--json'))
    const { data } = (await controlPlane.askGateway('GET', '/cluster')).body
    for (const list of [members, data]) {
      const listed = list.find((member: JsonObject) => member.name === name)
      expect(listed).to.include({ status: 'alive', sponsor, applied: list[0].applied })
    }
    expect(await troopOn(dataPlane, 'status')).to.match(/sponsored by +\S+:\d+, until this node can register/)
    expect(await troopOn(controlPlane, 'status')).to.match(/sponsor of +\S+_data-plane_/)
  })

  it('restarts from its own copy under the same name', async () => {
    const name = await nameOf(dataPlane)
    await untilResumable(dataPlane)
    dataPlane.signal('SIGKILL')
    await dataPlane.revive()
    expect(dataPlane.output).to.include('Postgres is unreachable: the node serves from its local copy')
    await expectCredentials(dataPlane)
    expect(await nameOf(dataPlane)).to.equal(name)
  })

  it('registers when Postgres returns, without a failed request', async () => {
    const traffic = new Traffic(dataPlane, ['/key-auth?apikey=second', '/key-auth?apikey=unknown'])
    try {
      await server.start()
      await dataPlane.logged(/the start from the local copy is completed/)
      await untilCurrent(controlPlane, 2)
      const { headers } = await controlPlane.askGateway('DELETE', '/key-auths/first')
      expect([headers.get('x-troop-applied'), await statusOf(dataPlane, 'first')]).to.deep.equal(['2/2', 401])
    } finally {
      const counts = await traffic.stop()
      expect([...counts.values()].map(Object.keys)).to.deep.equal([['200'], ['401']])
    }
    for (const node of [dataPlane, controlPlane])
      expect(await troopOn(node, 'status')).not.to.include('sponsor')
    await quit(dataPlane)
  })

  it("starts with Kong's variables while Postgres is read-only, and is listed", async () => {
    await setReadOnly('on')
    const env = {
      TROOP_KONG_ENV: 'true',
      KONG_ROLE: 'data_plane',
      KONG_CLUSTER_CONTROL_PLANE: linkAddress(controlPlane),
    }
    const settings = { role: undefined, cluster_control_plane: undefined } as unknown as JsonObject
    const node = await planes.startDataPlane([], settings, { env })
    await expectCredentials(node)
    const { data } = (await controlPlane.askGateway('GET', '/clustering/data-planes')).body
    expect(
      data.map(({ troop, sync_status }: { troop: JsonObject; sync_status: string }) => [
        troop.name,
        sync_status,
      ]),
    ).to.deep.equal([[await nameOf(node), 'normal']])
    await setReadOnly('off')
    await node.logged(/the start from the local copy is completed/)
    await quit(node)
  })

  it('gets a sponsor while Postgres is read-only, after a leave and after an aborted first start', async () => {
    await setReadOnly('on')
    const status_listen = await freeAddress()
    const refusing = { status_listen, cluster: { on_stale: 'refuse', max_staleness: '1m' } }
    const aborted = await planes.prepareDataPlane([controlPlane], refusing)
    await expectWaiting(aborted, status_listen, 'cluster.on_stale is refuse')
    await aborted.configure({ cluster: {} })
    const nodes = [dataPlane, aborted]
    await Promise.all(nodes.map((node) => node.launch()))
    for (const node of nodes) expect(await troopOn(node, 'status')).to.include('sponsored by')
    await setReadOnly('off')
    for (const node of nodes) {
      await eventually(async () => expect(await troopOn(node, 'status')).not.to.include('sponsored by'))
      await quit(node)
    }
  })

  it('waits without the active key of the keyring, and starts with it', async () => {
    await controlPlane.configure({ keyring_keys: [key.text] })
    controlPlane.signal('SIGHUP')
    await controlPlane.logged(/reloaded/)
    await eventually(() => writeToAll(controlPlane, 'POST /keyring/activate', { key: key.id }))
    await eventually(async () => expect(await troopOn(controlPlane, 'status')).to.match(/copy +complete/))
    await untilResumable(controlPlane)
    await server.stop()
    const status_listen = await freeAddress()
    const node = await planes.prepareDataPlane([controlPlane], { status_listen })
    await expectWaiting(node, status_listen, key.id)
    await node.configure({ keyring_keys: [key.text] })
    await node.launch()
    await expectCredentials(node)
    expect(secretsIn(await tracesOf(node), [shown.secret, key.text])).to.deep.equal([])
  })

  async function setReadOnly(value: 'on' | 'off'): Promise<void> {
    await planes.group.database.query(`alter system set default_transaction_read_only = ${value}`)
    await planes.group.database.query('select pg_reload_conf()')
  }
})
