// Activations in clusters whose nodes differ in their plugins, and have a key of their own.
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { systemRandom } from '../../../src/base/random.ts'
import { generateKey } from '../../../src/cluster/transport/keys.ts'
import { adminClientOf } from '../../support/admin/users.ts'
import { testKey } from '../../support/node/keyring.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { type NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { untilAllNodesCounted } from '../../support/node/recovery.ts'

const [first, second] = [testKey('first'), testKey('second')]
const keyring_keys = [first.text, second.text]
const safes = fileURLToPath(new URL('../../support/plugins/safes.ts', import.meta.url))

describe('a keyring activation among nodes with different plugins', () => {
  let group: NodeGroup

  const activate = (node: NodeProcess, key: string) => node.askGateway('POST', '/keyring/activate', { key })

  beforeEach(async () => {
    group = await NodeGroup.make()
  })
  afterEach(() => group.remove())

  it('encrypts the table of a plugin that was added later, even from a node without it, and with cluster.encrypt set', async () => {
    const settings = { keyring_keys, cluster: { ...patientCluster, encrypt: [generateKey(systemRandom)] } }
    const plain = await group.start(settings)
    const ask = adminClientOf(await group.start({ ...settings, custom_plugins: [safes] }), '')
    const storedCode = async () => (await group.database.query('select code from safes'))[0].code
    await untilAllNodesCounted(group.nodes)
    await ask('POST /consumers', { username: 'ann' })
    expect((await ask('POST /consumers/ann/safes', { code: 'open-sesame' })).status).to.equal(201)
    expect(await storedCode()).to.contain(first.id)
    for (const [key, stored] of [
      [second.id, second.id],
      ['none', 'open-sesame'],
      [first.id, first.id],
    ] as const) {
      const { status, text, headers } = await activate(plain, key)
      expect([status, headers.get('x-troop-applied')], text).to.deep.equal([200, '2/2'])
      expect(await storedCode(), key).to.contain(stored)
      expect((await ask('GET /consumers/ann/safes/open-sesame')).body.code).to.equal('open-sesame')
    }
  })
})
