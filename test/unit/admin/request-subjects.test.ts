import type { RouterContext } from '@koa/router'
import { expect } from 'chai'
import { requestSubjects } from '../../../src/admin/kong3/request-subjects.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import type { Entity } from '../../../src/model/schema.ts'
import { pluginTypes } from '../../../src/node/host/plugins.ts'

describe('two equal POSTs', () => {
  const { entities } = new GatewayModel({
    plugins: pluginTypes([]),
    clock: systemClock,
    random: systemRandom,
  })
  const takeTurns = (name: string, input: JsonObject) => {
    const ctx = { method: 'POST', path: `/${name}`, params: {} } as RouterContext
    return requestSubjects(ctx, entities.get(name) as Entity, input).length > 0
  }

  it('take turns if they would create the same row', () => {
    expect(takeTurns('consumers', { username: 'ada' })).to.equal(true)
    expect(takeTurns('plugins', { name: 'cors' })).to.equal(true)
  })

  it('can share a commit if each generates its own key', () => {
    expect(takeTurns('keyauth_credentials', { consumer: { username: 'ada' } })).to.equal(false)
  })
})
