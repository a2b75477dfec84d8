import { expect } from 'chai'
import { gatewayPlugins } from '../../../../../src/plugins/shipped/plugins.ts'

describe('a plugin that authenticates callers', () => {
  it('has a group, a purpose and valid common fields for the Admin UI', () => {
    const plugins = gatewayPlugins.filter(({ authenticates, name }) => authenticates || name === 'session')
    expect(plugins).not.empty
    for (const { name, about, schema } of plugins) {
      expect(about, name).include.keys('group', 'purpose')
      expect(Object.keys(schema?.fields.config?.fields ?? {}), name).include.members(about?.usualFields ?? [])
    }
  })
})
