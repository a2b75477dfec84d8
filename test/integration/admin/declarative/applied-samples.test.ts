// Real-world files, applied to one gateway after another. It has no proxy, which would probe their
// targets.
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { pluginTypes } from '../../../../src/node/host/plugins.ts'
import { gatewayPlugins } from '../../../../src/plugins/shipped/plugins.ts'
import type { ConfigurationReport } from '../../../../src/reports/configuration-change.ts'
import { type GatewayAdmin, startGatewayAdminOnPostgres } from '../../../support/admin/gateway-admin.ts'
import { kongFiles } from '../../../support/admin/kong-files.ts'

/** The files that Troop rejects. samples.test.ts explains why. */
const refused = /^bad-|^not-state-|^21-plugins-key-written-twice|^30-only-comment|^30-host-and-url/

describe('sample files', () => {
  let admin: GatewayAdmin
  before(async () => {
    admin = await startGatewayAdminOnPostgres({ plugins: pluginTypes(gatewayPlugins) })
  })
  after(() => admin?.stop())

  async function apply(name: string, text: string, options: JsonObject = {}): Promise<ConfigurationReport> {
    const request = { files: [{ name, text }], prune: true, skip_unknown: true, ...options }
    const headers = { 'content-type': 'application/json' }
    const body = JSON.stringify(request)
    const response = await fetch(`${admin.origin}/config/apply`, { method: 'POST', headers, body })
    return (await response.json()) as ConfigurationReport
  }

  async function exported(format: string): Promise<string> {
    const response = await fetch(`${admin.origin}/config?format=${format}`)
    return ((await response.json()) as { readonly config: string }).config
  }

  it('can be applied one after another, and are exported as they were applied @slow', async function () {
    for (const { name, text, environment } of kongFiles(this)) {
      const options = { env: true, environment }
      const { outcome, errors } = await apply(name, text, options)
      expect(outcome === 'refused', `${name}: ${JSON.stringify(errors)}`).to.equal(refused.test(name))
      if (outcome === 'refused') {
        for (const { message } of errors) expect(message, name).to.not.equal('')
        continue
      }
      const again = await apply(name, text, options)
      expect(again.outcome, `${name} again: ${JSON.stringify(again.changes)}`).to.equal('unchanged')
      for (const format of ['kong', 'deck']) {
        const { outcome, changes, errors } = await apply('export.yml', await exported(format))
        expect(outcome, `${name} as ${format}: ${JSON.stringify([changes, errors])}`).to.equal('unchanged')
      }
    }
  })
})
