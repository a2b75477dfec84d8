// The released version 0.3.0 alongside this version: it refuses to change a plugin whose row has a field that
// it does not know.
import { expect } from 'chai'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, type ReleasedCheckout, releases } from '../../support/node/released-checkout.ts'

const plugins = {
  'forward-auth': { uri: 'http://127.0.0.1:1/auth' },
  'openid-connect': {
    issuer: 'https://issuer.test',
    client_id: ['shop'],
    client_secret: ['secret'],
    hide_credentials: false,
  },
  opentelemetry: { traces_endpoint: 'http://127.0.0.1:1/v1/traces' },
}

describe('version 0.3.0 in a cluster with this version', () => {
  let release: ReleasedCheckout
  let group: NodeGroup
  let older: NodeProcess
  let current: NodeProcess

  before(async function () {
    release = await checkOutRelease(this, releases['0.3.0'])
    group = await NodeGroup.make()
    await group.database.query('drop schema public cascade; create schema public')
    older = await NodeProcess.prepare(group.database, { cluster: patientCluster }, { checkout: release.dir })
    group.nodes.push(older)
    await older.launch()
    current = await group.start()
  })
  after(async () => {
    await group?.remove()
    await release?.remove()
  })

  for (const [name, config] of Object.entries(plugins))
    it(`can change ${name} after this version has written it with the defaults of its new fields`, async () => {
      const made = await current.askGateway('POST', '/plugins', { name, config })
      expect(made.status, made.text).to.equal(201)
      const changed = await older.askGateway('PATCH', `/plugins/${made.body.id}`, { enabled: false })
      expect(changed.status, changed.text).to.equal(200)
      const read = await current.askGateway('GET', `/plugins/${made.body.id}`)
      expect(read.body.config).to.deep.equal(made.body.config)
    })
})
