import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { gatewayTables } from '../../../../src/model/stored.ts'
import { pluginTypeOf } from '../../../../src/plugins/api/plugin-type.ts'
import { aiBudget } from '../../../../src/plugins/shipped/ai-budget/ai-budget.ts'
import type { ConfigurationReport } from '../../../../src/reports/configuration-change.ts'
import { startGatewayAdminOnPostgres } from '../../../support/admin/gateway-admin.ts'
import { withShippedEntities } from '../../../support/model/shipped-entities.ts'

describe('a file with ai-budget @slow', () => {
  let admin: Awaited<ReturnType<typeof startGatewayAdminOnPostgres>>
  before(async () => {
    admin = await startGatewayAdminOnPostgres({ plugins: withShippedEntities([pluginTypeOf(aiBudget)]) })
  })
  after(() => admin.stop())

  async function change(act: 'plan' | 'apply', config: JsonObject, route: JsonObject = {}) {
    const plugins = [{ name: 'ai-budget', config: { month: 5000, ...config } }]
    const routes = [{ name: 'chat', paths: ['/chat'], plugins, ...route }]
    const text = JSON.stringify({ _format_version: '3.0', routes })
    const response = await fetch(`${admin.origin}/config/${act}`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ files: [{ name: 'kong.json', text }], prune: true }),
    })
    const { warnings, errors } = (await response.json()) as ConfigurationReport
    expect(errors).deep.equal([])
    return warnings.map(({ message }) => message).join('\n')
  }

  async function storedPlugin() {
    const [row] = await admin.store.listById(gatewayTables.plugins, { where: {}, after: null, size: 1 })
    return row as { config: JsonObject; route: string }
  }

  it('stores no max_tokens unless it is set, and warns when it removes that limit', async () => {
    await change('apply', { max_tokens: 1024 })
    expect((await storedPlugin()).config).include({ max_tokens: 1024 })
    expect(await change('plan', { max_tokens: 2048 })).equal('')
    expect(await change('apply', {})).include('no longer limited to 1024 tokens')
    expect((await storedPlugin()).config).not.any.keys('max_tokens', 'file_tokens', 'include_usage')
    expect(await change('plan', {})).equal('')
  })

  it('warns of a max_tokens that can never fit the budget', async () => {
    expect(await change('plan', { minute: 1000, max_tokens: 1024 })).include('budget of 1000 per minute')
  })

  it('warns that a renamed route resets the counts, unless it keeps its id', async () => {
    await change('apply', {})
    expect(await change('plan', {}, { name: 'talk' })).include('its counters start at zero')
    expect(await change('plan', {}, { name: 'talk', id: (await storedPlugin()).route })).equal('')
  })
})
