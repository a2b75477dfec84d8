// The keyring with a control plane and a data plane. The tests build on each other.
import { expect } from 'chai'
import { secretsIn } from '../../support/model/secret-search.ts'
import { damageStatement, type TestKey, testKey } from '../../support/node/keyring.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import {
  applyToAll,
  nameOf,
  RemotePlanes,
  tracesOf,
  untilCurrent,
  untilResumable,
  writeToAll,
} from '../../support/node/remote-planes.ts'
import { eventually, until } from '../../support/wait.ts'

const [first, second] = [testKey('first'), testKey('second')]
const secrets = {
  clear: 'a-key-from-before-the-keyring',
  sealed: 'a-key-under-the-first-key',
  rotated: 'a-key-under-the-second-key',
  session: 'the-secret-of-the-sessions',
}

describe('a keyring with data planes', () => {
  let far: RemotePlanes
  let controlPlane: NodeProcess
  let dataPlane: NodeProcess

  before(async function () {
    far = await RemotePlanes.make(this, 2)
    controlPlane = await far.planes.startControlPlane()
    dataPlane = await far.startDataPlane(controlPlane)
    await untilCurrent(controlPlane, 2)
    await applyToAll(controlPlane, {
      services: [{ name: 'shop', url: far.upstreamUrl, routes: [{ paths: ['/'] }] }],
      plugins: [
        { name: 'key-auth' },
        { name: 'session', config: { secret: secrets.session, storage: 'kong' } },
      ],
      consumers: [{ username: 'ada', keyauth_credentials: [{ key: secrets.clear }] }],
    })
  })
  after(() => far?.remove())

  const statuses = (node: NodeProcess, ...keys: readonly string[]) =>
    Promise.all(keys.map(async (apikey) => (await node.call('/', { headers: { apikey } })).status))
  const addKey = (key: string) => writeToAll(controlPlane, 'POST /consumers/ada/key-auth', { key })
  const clearSecretsOf = async (node: NodeProcess) =>
    secretsIn(await tracesOf(node), [...Object.values(secrets), first.text, second.text])

  async function giveKeys(node: NodeProcess, ...keys: readonly TestKey[]): Promise<void> {
    const from = node.output.length
    await node.configure({ keyring_keys: keys.map(({ text }) => text) })
    node.signal('SIGHUP')
    await node.logged(/reloaded/, from)
  }

  it('rejects an activation while a data plane lacks the key, and reports that node', async () => {
    await giveKeys(controlPlane, first, second)
    const { status, text } = await controlPlane.askGateway('POST', '/keyring/activate', { key: first.id })
    expect(status, text).to.equal(409)
    expect(text).to.include(await nameOf(dataPlane))
    // The local copy is written after the acknowledgement.
    await eventually(async () =>
      expect(await clearSecretsOf(dataPlane)).to.have.members([secrets.clear, secrets.session]),
    )
  })

  it('activates a key, after which the data plane serves and keeps no secret in plaintext', async () => {
    await giveKeys(dataPlane, first)
    await writeToAll(controlPlane, 'POST /keyring/activate', { key: first.id })
    await addKey(secrets.sealed)
    expect(await statuses(dataPlane, secrets.clear, secrets.sealed, 'unknown')).to.deep.equal([200, 200, 401])
    await eventually(async () => expect(await clearSecretsOf(dataPlane)).to.deep.equal([]))
  })

  it('rotates the key, and the data plane restarts from its sealed copy while it is cut off', async () => {
    await giveKeys(dataPlane, first, second)
    await writeToAll(controlPlane, 'POST /keyring/activate', { key: second.id })
    await addKey(secrets.rotated)
    await untilResumable(dataPlane)
    await far.cutOff(dataPlane)
    dataPlane.signal('SIGTERM')
    await dataPlane.ended()
    await dataPlane.configure({ keyring_keys: [second.text] })
    await dataPlane.launch()
    const keys = [secrets.clear, secrets.sealed, secrets.rotated]
    expect(await statuses(dataPlane, ...keys, 'unknown')).to.deep.equal([200, 200, 200, 401])
    expect(await clearSecretsOf(dataPlane)).to.deep.equal([])
  })

  it('makes a new data plane wait if it lacks the active key, and reports that key', async () => {
    const node = await far.prepareDataPlane(controlPlane, { keyring_keys: [first.text] })
    const launched = node.launch().catch(String)
    await node.logged(new RegExp(`Waiting for a control plane: .*${second.id}`))
    expect(await clearSecretsOf(node)).to.deep.equal([])
    node.signal('SIGTERM')
    await launched
    await node.configure({ keyring_keys: [second.text] })
    await node.launch()
    expect(await statuses(node, secrets.rotated)).to.deep.equal([200])
    expect(await clearSecretsOf(node)).to.deep.equal([])
    dataPlane = node
  })

  it('stops a data plane from serving if it missed the first activation, until it has the key', async () => {
    const remove = async (node: NodeProcess) =>
      controlPlane.askGateway('DELETE', `/cluster/nodes/${await nameOf(node)}`)
    await remove(far.planes.dataPlanes[0] as NodeProcess)
    await writeToAll(controlPlane, 'POST /keyring/activate', { key: 'none' })
    await giveKeys(dataPlane)
    await untilResumable(dataPlane)
    await far.cutOff(dataPlane)
    await remove(dataPlane)
    await writeToAll(controlPlane, 'POST /keyring/activate', { key: first.id })
    await writeToAll(controlPlane, `DELETE /key-auths/${secrets.rotated}`)
    expect(await statuses(dataPlane, secrets.rotated)).to.deep.equal([200])

    far.wireOf(dataPlane).reconnect()
    await dataPlane.logged(/the datastore cannot be used/)
    expect(await statuses(dataPlane, secrets.rotated, secrets.clear)).to.deep.equal([503, 503])
    await giveKeys(dataPlane, first)
    const seen = new Set<unknown>()
    await until(async () => seen.add((await statuses(dataPlane, secrets.rotated))[0]).has(401))
    expect([...seen]).to.not.include(200)
    await writeToAll(controlPlane, `DELETE /key-auths/${secrets.sealed}`)
    expect(await statuses(dataPlane, secrets.sealed, secrets.clear)).to.deep.equal([401, 200])
  })

  it('lets the data plane itself report a damaged row', async () => {
    const from = dataPlane.output.length
    await far.planes.group.database.query(
      damageStatement('gateway_plugins', 'config', `name = 'session'`, 'jsonb'),
    )
    await dataPlane.logged(/replace or delete the entity/, from)
  })
})
