// The validators in a cluster with a node on 0.8.0, which lacks them, or on 0.9.0, which lacks two fields.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { testKey } from '../../support/node/keyring.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { checkOutRelease, releases } from '../../support/node/released-checkout.ts'
import { validatorConfigs } from '../../support/plugins/validator-configs.ts'

const config = validatorConfigs({ type: 'array' })['oas-validation']

const namesake = `import { definePlugin } from 'troop'
  export default definePlugin({
    name: 'request-validator',
    priority: 1,
    config: { body_schema: { type: 'string', default: 'own' } },
    phases: { access: () => ({ status: 418 }) },
  })`

describe('the validators in a cluster with a 0.8.0 node @slow', () => {
  it('are rejected until the old node has stopped, and then prevent it from starting, unlike a custom plugin', async function () {
    await using resources = new AsyncDisposableStack()
    const { dir } = resources.adopt(await checkOutRelease(this, releases['0.8.0']), (made) => made.remove())
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    await group.database.query('drop schema public cascade; create schema public')
    const pluginDir = resources.adopt(await mkdtemp(join(tmpdir(), 'troop-namesake-')), (made) =>
      rm(made, { recursive: true }),
    )
    const path = join(pluginDir, 'request-validator.ts')
    await writeFile(path, namesake)
    const old = await group.start({ custom_plugins: [path] }, { checkout: dir })
    await old.askGateway('POST', '/services', { name: 'shop', url: group.upstream.url })
    for (const name of ['own', 'shipped'])
      await old.askGateway('POST', '/services/shop/routes', { name, paths: [`/${name}`] })
    const own = await old.askGateway('POST', '/routes/own/plugins', { name: 'request-validator' })

    const current = await group.start({ custom_plugins: [path] })
    const edit = { config: { body_schema: 'edited' } }
    expect((await current.askGateway('PATCH', `/plugins/${own.body.id}`, edit)).status).to.equal(200)
    for (const node of [old, current]) expect((await node.call('/own')).status).to.equal(418)
    const add = () =>
      current.askGateway('POST', '/routes/shipped/plugins', { name: 'oas-validation', config })
    expect((await add()).text).to.include('before 0.9.0 cannot serve the plugins request-validator and oas')

    old.signal('SIGQUIT')
    await old.ended()
    const added = await add()
    expect([added.status, (await current.call('/shipped/a/b')).status]).to.deep.equal([201, 400])
    expect(await old.launch().catch(String)).to.include('0.9.0')
    await current.askGateway('DELETE', `/plugins/${added.body.id}`)
    await old.launch()
  })
})

for (const isSealed of [false, true])
  describe(`the validators in a cluster with a 0.9.0 node${isSealed ? ' and a keyring' : ''} @slow`, () => {
    it('stay editable on the old node, and accept the new fields only after it has stopped', async function () {
      await using resources = new AsyncDisposableStack()
      const { dir } = resources.adopt(await checkOutRelease(this, releases['0.9.0']), (made) => made.remove())
      const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
      await group.database.query('drop schema public cascade; create schema public')
      const settings = isSealed ? { keyring_keys: [testKey('a').text] } : {}
      const old = await group.start(settings, { checkout: dir })
      const current = await group.start(settings)
      const edit = (node: typeof old, name: string, field: string, isOn = true) =>
        node.askGateway('PATCH', `/plugins/${name}`, { config: { [field]: isOn } })
      for (const [name, config] of Object.entries(validatorConfigs({ type: 'array' }))) {
        await current.askGateway('POST', '/plugins', { name, instance_name: name, config })
        expect((await edit(old, name, 'verbose_response')).status).to.equal(200)
      }

      const uses = [
        ['oas-validation', 'include_service_path'],
        ['oas-validation', 'skip_unsupported_patterns'],
        ['request-validator', 'skip_unsupported_patterns'],
      ] as const
      for (const [name, field] of uses)
        expect((await edit(current, name, field)).text).to.include('before 0.10.0')
      old.signal('SIGQUIT')
      await old.ended()
      for (const [name, field] of uses) expect((await edit(current, name, field)).status).to.equal(200)
      expect(await old.launch().catch(String)).to.include('0.10.0')

      for (const [name, field] of uses) await edit(current, name, field, false)
      await old.launch()
      for (const [name] of uses)
        expect((await edit(old, name, 'verbose_response', false)).status).to.equal(200)
    })
  })
