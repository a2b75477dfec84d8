// The released version 0.4.0 and this one: 0.4.0 cannot decrypt the values that the keyring encrypts.
import { expect } from 'chai'
import { adminClientOf } from '../../support/admin/users.ts'
import { testKey } from '../../support/node/keyring.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, releases } from '../../support/node/released-checkout.ts'

describe('a keyring in a cluster with version 0.4.0', () => {
  it('encrypts nothing while that version runs, and keeps it from starting afterwards', async function () {
    await using resources = new AsyncDisposableStack()
    const release = resources.adopt(await checkOutRelease(this, releases['0.4.0']), (made) => made.remove())
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    await group.database.query('drop schema public cascade; create schema public')
    const older = await NodeProcess.prepare(
      group.database,
      { cluster: patientCluster },
      { checkout: release.dir },
    )
    group.nodes.push(older)
    await older.launch()
    const key = testKey('first')
    const ask = adminClientOf(await group.start({ keyring_keys: [key.text] }), '')

    await ask('POST /consumers', { username: 'mira' })
    await ask('POST /consumers/mira/key-auth', { key: 'clear' })
    expect((await older.askGateway('GET', '/key-auths/clear')).status).to.equal(200)
    expect((await ask('POST /keyring/activate', { key: key.id })).text).to.include('did not confirm the key')

    older.signal('SIGTERM')
    await older.ended()
    expect((await ask('POST /keyring/activate', { key: key.id })).status).to.equal(200)
    expect(await older.launch().catch(String)).to.include('requires troop 0.5.0')
  })
})
