// The plugins that docs/reference/writing-plugins.md links to, as their author would test them, and on a
// datastore.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { pluginTypes, shippedParts } from '../../../../src/node/host/plugins.ts'
import { loadPlugins } from '../../../../src/plugins/api/plugin-loader.ts'
import { startAdminOnPostgres, type TestAdmin } from '../../../support/admin/admin.ts'
import { startGatewayAdminOnPostgres } from '../../../support/admin/gateway-admin.ts'
import { troopProgram } from '../../../support/node/bundle.ts'
import { root } from '../../../support/sources.ts'

const folder = join(root, 'docs', 'examples')
const files = [join(root, 'test/support/plugins/api-badges.ts')]

describe('example plugins of the documentation', () => {
  it('passes the tests of the examples with nothing but Troop @slow', async () => {
    const args = [troopProgram, 'plugin', 'test', folder]
    const { NODE_TEST_CONTEXT: _, ...env } = process.env
    const { stdout } = await promisify(execFile)(process.execPath, args, { env })
    expect(stdout)
      .to.match(/pass 17\n/)
      .match(/fail 0\n/)
  })

  it('keeps one allowance for each consumer of routes on Postgres @slow', async () => {
    const plugins = await loadPlugins(shippedParts, [join(folder, 'allowances/allowances.ts')], root)
    const admin = await startGatewayAdminOnPostgres({ plugins: pluginTypes(plugins) }, plugins)
    const post = async (path: string, form: Record<string, string>) =>
      (await fetch(`${admin.origin}${path}`, { method: 'POST', body: new URLSearchParams(form) })).status
    try {
      await post('/consumers', { username: 'bob' })
      expect(await post('/plugins', { name: 'allowances' })).to.equal(201)
      expect(await post('/consumers/bob/allowances', { per_minute: '2' })).to.equal(201)
      expect(await post('/consumers/bob/allowances', { per_minute: '3' })).to.equal(409)
    } finally {
      await admin.stop()
    }
  })

  describe('example plugins on Postgres', () => {
    let admin: TestAdmin
    before(async () => {
      admin = await startAdminOnPostgres({ plugins: await loadPlugins(shippedParts, files, root) })
      await admin.json('POST', '/consumers', { username: 'bob' })
      await admin.json('POST', '/consumers', { username: 'eve' })
    })
    after(() => admin?.stop())

    const post = async (path: string, body: JsonObject) => {
      const { status, body: answer } = await admin.json('POST', path, body)
      return { status, body: answer }
    }

    it('creates the tables of the examples, with the same constraint errors as in tests', async () => {
      expect((await post('/consumers/bob/badges', { code: 'b-1' })).status).to.equal(201)
      expect(await post('/consumers/eve/badges', { code: 'b-1' })).to.deep.equal({
        status: 409,
        body: { code: "already exists with value 'b-1'" },
      })
    })

    it("deletes a consumer's rows with the consumer", async () => {
      await post('/consumers/eve/badges', { code: 'b-2' })
      await admin.delete('/consumers/eve')
      expect((await admin.get('/status')).body.database).to.include({ badges: 1 })
    })
  })
})
