import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { acl } from '../../../../src/plugins/shipped/acl/acl.ts'
import { requestWith, SocketlessPlugin } from '../../../support/plugins/socketless-plugin.ts'

describe('the groups of acl', () => {
  const denied = '403 You cannot consume this service'
  const credential = { id: 'key' }
  let plugin: SocketlessPlugin
  let consumer: Row

  beforeEach(() => {
    plugin = new SocketlessPlugin(acl)
    const ann = plugin.add('consumers', { username: 'ann' })
    for (const group of ['a', 'b']) plugin.add('acls', { consumer: ann.id, group })
    consumer = ann
  })

  const explanations: [config: JsonObject, outcome: string, note: string][] = [
    [{ allow: ['x', 'b'] }, 'ann', 'ann is in the group b'],
    [{ allow: [], deny: ['b'] }, denied, 'ann is in the group b'],
    [{ allow: ['x'] }, denied, 'it allows the group x; ann is not in it'],
    [{ deny: ['x', 'y'] }, 'ann', 'it refuses the groups x and y; ann is in neither'],
    [{ allow: ['x', 'y', 'z'] }, denied, 'it allows the groups x, y and z; ann is in none of them'],
  ]
  for (const [config, ...expected] of explanations)
    it(`explain the decision for ${JSON.stringify(config)}`, async () => {
      await plugin.configure(config)
      expect(await plugin.explain(requestWith([], { consumer, credential }))).deep.equal(expected)
    })

  it('explain the decision for a row, written with SQL, that lists no groups', async () => {
    await plugin.configure({ deny: ['a'] })
    for (const deny of [null, []]) {
      plugin.config = { ...plugin.config, deny }
      expect(await plugin.explain(requestWith([], { consumer, credential }))).deep.equal([
        'ann',
        'it lists no groups',
      ])
    }
  })

  it('are not looked up for a consumer whose id is not a UUID', async () => {
    await plugin.configure({ allow: ['a'] })
    plugin.catalog.makeUnreachable()
    const request = requestWith([], { consumer: { id: 'made-up' }, credential })
    expect(await plugin.explain(request)).deep.equal([denied, 'it allows the group a; made-up is not in it'])
  })

  it('cause a 403 for an anonymous consumer that has groups, none of them allowed', async () => {
    await plugin.configure({ allow: ['x'] })
    expect(await plugin.outcomeOf(requestWith([], { consumer }))).equal(denied)
  })

  it('replace the group headers that earlier plugins have set, except the groups of a session', async () => {
    const earlier = ['X-Consumer-Groups', 'old', 'X-Authenticated-Groups', 'old']
    const authenticatedGroups = ['s']
    const cases: [isHidden: boolean, caller: object, headers: JsonObject][] = [
      [false, { consumer }, { 'x-consumer-groups': 'a, b' }],
      [false, { authenticatedGroups }, { 'x-authenticated-groups': 's' }],
      [
        false,
        { consumer, authenticatedGroups },
        { 'x-consumer-groups': 'a, b', 'x-authenticated-groups': 'old' },
      ],
      [true, { consumer, authenticatedGroups }, {}],
    ]
    for (const [hide_groups_header, caller, headers] of cases) {
      await plugin.configure({ deny: ['x'], hide_groups_header })
      const request = requestWith(earlier, { credential, ...caller })
      await plugin.outcomeOf(request)
      expect({ ...request.headers.toObject() }).deep.equal(headers)
    }
  })
})
