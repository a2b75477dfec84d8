import type { RouterContext } from '@koa/router'
import { expect } from 'chai'
import { requestSubjects } from '../../../src/admin/kong3/request-subjects.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import type { Entity } from '../../../src/model/schema.ts'
import { pluginTypes } from '../../../src/node/host/plugins.ts'

type Request = readonly [line: string, entity: string, input?: JsonObject]

describe('two write requests', () => {
  const { entities } = new GatewayModel({
    plugins: pluginTypes([]),
    clock: systemClock,
    random: systemRandom,
  })

  function subjectsOf([line, entity, input = {}]: Request): Set<string> {
    const [method, path = ''] = line.split(' ')
    const params = method === 'POST' ? {} : { [entity]: decodeURIComponent(path.split('/').at(-1) ?? '') }
    const ctx = { method, path, params } as RouterContext
    return new Set(requestSubjects(ctx, entities.get(entity) as Entity, input))
  }
  const takeTurns = (first: Request, second = first) => !subjectsOf(first).isDisjointFrom(subjectsOf(second))

  it('run one after the other if they would create the same row', () => {
    expect(takeTurns(['POST /consumers', 'consumers', { username: 'ada' }])).to.equal(true)
    expect(takeTurns(['POST /plugins', 'plugins', { name: 'cors' }])).to.equal(true)
  })

  it('can share a commit if each generates its own key', () => {
    expect(takeTurns(['POST /consumers/ada/key-auth', 'keyauth_credentials'])).to.equal(false)
  })

  it('run one after the other for an ACL group of one consumer, however its path is encoded', () => {
    const add: Request = ['POST /consumers/ada/acls/', 'acls', { group: 'team:a' }]
    const paths = ['ada/acls/team:a', 'ada/acls/team%3Aa', 'bo/acls/team:a']
    const found = paths.map((path) => takeTurns(add, [`DELETE /consumers/${path}`, 'acls']))
    expect(found).to.deep.equal([true, true, false])
  })

  it('run one after the other for the same server name, in a certificate or by itself', () => {
    const requests: Request[] = [
      ['POST /certificates', 'certificates', { snis: ['a.test'] }],
      [`PUT /certificates/${crypto.randomUUID()}`, 'certificates', { snis: ['b.test', 'a.test'] }],
      ['DELETE /certificates/a.test', 'certificates'],
      ['DELETE /snis/a.test', 'snis'],
    ]
    for (const first of requests)
      for (const second of requests)
        expect(takeTurns(first, second), `${first[0]}, ${second[0]}`).to.equal(true)
  })
})
