import { expect } from 'chai'
import { commonFields, defineEntity } from '../../../../src/model/tables/define.ts'
import { sealedColumnsOf } from '../../../../src/node/host/sealed-columns.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'

describe('the columns that the keyring encrypts', () => {
  it("include the shipped secrets, whole configurations and the cluster's secret, but no names or counters", () => {
    const columns = sealedColumnsOf([])
    expect(columns).to.deep.include({
      cluster: { secret: 'value' },
      gateway_keyauth_credentials: { key: 'key' },
      gateway_plugins: { config: 'value' },
      plugins: { config: 'value' },
    })
    expect(columns).not.to.have.any.keys('consumers', 'gateway_consumers', 'ratelimiting_metrics')
  })

  it("include only a custom plugin's secret strings, marked as lookup keys if rows are found by them", () => {
    const secret = { type: 'string', secret: true } as const
    const badges = defineEntity({
      name: 'badges',
      fields: {
        ...commonFields,
        note: { type: 'string' },
        pin: { type: 'number', secret: true },
        password: secret,
        hook: { type: 'url', secret: true },
        serial: { ...secret, unique: true },
        code: secret,
        token: secret,
      },
      alias: 'code',
      lookups: [
        { prefix: 'by_id', by: ['id'] },
        { prefix: 'by_token', by: ['note', 'token'] },
      ],
    })
    expect(
      sealedColumnsOf([definePlugin({ name: 'badges', phases: {}, entities: [badges] })]).badges,
    ).to.deep.equal({
      password: 'value',
      hook: 'value',
      serial: 'key',
      code: 'key',
      token: 'key',
    })
  })
})
