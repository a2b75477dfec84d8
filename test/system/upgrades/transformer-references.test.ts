// Vault references in request-transformer in a cluster with a 0.7.0 node, which would send them as they are
// written.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { testKey } from '../../support/node/keyring.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { checkOutRelease, releases } from '../../support/node/released-checkout.ts'

const env = { TOKEN: 'first', OTHER: 'second' }
const key = testKey('references')
const adding = (name: string) => ({ add: { headers: [`Authorization:Bearer {vault://env/${name}}`] } })

describe('vault references in request-transformer in a cluster with a 0.7.0 node @slow', () => {
  for (const isSealed of [false, true])
    it(`are rejected unless they already exist, and prevent the old node from starting${isSealed ? ', even if encrypted' : ''}`, async function () {
      await using resources = new AsyncDisposableStack()
      const { dir } = resources.adopt(await checkOutRelease(this, releases['0.7.0']), (made) => made.remove())
      const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
      await group.database.query('drop schema public cascade; create schema public')
      const settings = isSealed ? { keyring_keys: [key.text] } : {}
      const old = await group.start(settings, { checkout: dir, env })
      const add = (node: NodeProcess, config: JsonObject) =>
        node.askGateway('POST', '/plugins', { name: 'request-transformer', config })
      await old.askGateway('POST', '/services', { name: 'shop', url: group.upstream.url })
      await old.askGateway('POST', '/services/shop/routes', { name: 'shop', paths: ['/'] })
      const path = `/plugins/${(await add(old, adding('token'))).body.id}`
      const stored = await group.database.query('select config from gateway_plugins')
      expect(JSON.stringify(stored).includes('$sealed')).to.equal(isSealed)

      const current = await group.start(settings, { env })
      const sent = async () => (await current.call('/')).body.headers.authorization
      expect(await sent()).to.equal('Bearer first')
      expect((await current.askGateway('PATCH', path, { tags: ['kept'] })).status).to.equal(200)
      const inQuery = {
        name: 'request-transformer',
        config: { append: { querystring: ['a:{vault://env/token}'] } },
      }
      for (const { text } of [
        await current.askGateway('PATCH', path, { config: adding('other') }),
        await current.askGateway('POST', '/routes/shop/plugins', inQuery),
      ])
        expect(text).to.include('before 0.8.0 cannot serve a vault reference in request-transformer')

      old.signal('SIGQUIT')
      await old.ended()
      expect((await current.askGateway('PATCH', path, { config: adding('other') })).status).to.equal(200)
      expect(await sent()).to.equal('Bearer second')
      expect(await old.launch().catch(String)).to.include('0.8.0')
      await current.askGateway('PATCH', path, { config: { add: { headers: ['Authorization:plain'] } } })
      await old.launch()
    })
})
