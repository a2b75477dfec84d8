import { expect } from 'chai'
import { maskForOlderNodes } from '../../../../src/cli/config/older-plans.ts'

describe('the plan of an older node', () => {
  const fields = {
    'config.add.headers': { old: ['Authorization:old-token'], new: ['Authorization:new-token'] },
    'config.minute': { old: 1, new: 2 },
    instance_name: { old: 'plain', new: 'from-a-variable' },
    tags: { old: null, new: ['shop'] },
  }
  const change = {
    action: 'update',
    entity: 'plugins',
    id: '1',
    label: 'plugin',
    name: null,
    fields,
  } as const
  const fieldsFrom = (version: string, show_secrets = false) => {
    const headers = new Headers({ Server: `troop/${version}` })
    return maskForOlderNodes([change], headers, { show_secrets, environment: { A: 'a-variable' } })[0]?.fields
  }

  it('has the strings of its plugins and variables masked by the command', () => {
    expect(fieldsFrom('0.7.0')).to.deep.equal({
      ...fields,
      'config.add.headers': { old: ['******'], new: ['******'] },
      instance_name: { old: '******', new: '******' },
    })
  })

  it('stays as it is with --show-secrets, or if the node masks it', () => {
    expect([fieldsFrom('0.7.0', true), fieldsFrom('0.8.0'), fieldsFrom('0.10.0')]).to.deep.equal([
      fields,
      fields,
      fields,
    ])
  })
})
