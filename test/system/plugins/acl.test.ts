// ACL groups on real nodes: a write through one node takes effect on another as soon as the write returns.

import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import type { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess, TestResponse } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { sharedGroup } from '../../support/node/shared-group.ts'

describe('acl group changed on one node', () => {
  let group: NodeGroup
  let one: NodeProcess
  let two: NodeProcess
  /** Paths of the entries of bob and of alice. */
  const bobs = '/consumers/bob/acls'
  const alices = '/consumers/alice/acls'

  before(async () => {
    group = await sharedGroup()
    ;[one, two] = group.nodes as [NodeProcess, NodeProcess]
    for (const username of ['bob', 'alice']) {
      await written('POST', '/consumers', { username })
      await written('POST', `/consumers/${username}/key-auth`, { key: username })
    }
    await guardedRoute('gold', { allow: ['gold'] })
    await guardedRoute('open', { deny: ['banned'] })
  })

  /** Writes through the first node, and expects that all nodes have the write when it returns. */
  async function written(method: string, path: string, body?: JsonObject): Promise<TestResponse> {
    const answer = await one.askGateway(method, path, body)
    expect(answer.status, answer.text).to.be.within(200, 204)
    expect(answer.headers.get('x-troop-applied')).to.equal('3/3')
    return answer
  }

  async function guardedRoute(name: string, config: JsonObject): Promise<void> {
    await addRoute(one, name, group.upstream.url)
    await written('POST', `/routes/${name}/plugins`, { name: 'key-auth' })
    await written('POST', `/routes/${name}/plugins`, { name: 'acl', config })
  }

  /**
   * Returns the responses of the second node. Each request uses a new connection, so that both workers take
   * part.
   */
  async function statuses(path: string, headers: Record<string, string> = {}): Promise<number[]> {
    const init = { headers: { connection: 'close', ...headers } }
    const calls = await Promise.all(Array.from({ length: 4 }, () => two.call(path, init)))
    return [...new Set(calls.map(({ status }) => status))]
  }

  const entry = async (path: string, name: string) =>
    (await rowsOf(path)).find(({ group }: JsonObject) => group === name)?.id as string
  const rowsOf = async (path: string) => (await one.askGateway('GET', path)).body.data
  const groupsOf = (rows: readonly JsonObject[]) => rows.map(({ group }) => group)
  const idOf = async (name: string) => (await one.askGateway('GET', `/consumers/${name}`)).body.id as string

  /**
   * The steps build on each other. Each has a write, and the status at the second node before and after it.
   */
  const steps: [what: string, path: string, before: number, write: () => Promise<unknown>, after: number][] =
    [
      ['given', '/gold?apikey=bob', 403, () => written('POST', bobs, { group: 'gold' }), 200],
      [
        ...(['moved to another group', '/gold?apikey=bob', 200] as const),
        async () => written('PATCH', `${bobs}/${await entry(bobs, 'gold')}`, { group: 'silver' }),
        403,
      ],
      [
        ...(['moved back by PUT', '/gold?apikey=bob', 403] as const),
        async () => written('PUT', `${bobs}/${await entry(bobs, 'silver')}`, { group: 'gold' }),
        200,
      ],
      [
        ...(['revoked', '/gold?apikey=bob', 200] as const),
        async () => written('DELETE', `${bobs}/${await entry(bobs, 'gold')}`),
        403,
      ],
      [
        'given on a deny list',
        '/open?apikey=bob',
        200,
        () => written('POST', bobs, { group: 'banned' }),
        403,
      ],
      [
        ...(['revoked on a deny list', '/open?apikey=bob', 403] as const),
        async () => written('DELETE', `${bobs}/${await entry(bobs, 'banned')}`),
        200,
      ],
      [
        'moved to another consumer',
        '/gold?apikey=alice',
        403,
        () => written('POST', alices, { group: 'gold' }),
        200,
      ],
      [
        'revoked with its consumer',
        '/gold?apikey=alice',
        200,
        () => written('DELETE', '/consumers/alice'),
        401,
      ],
    ]
  for (const [what, path, before, write, after] of steps) {
    it(`applies a change of groups on the other node: ${what}`, async () => {
      expect(await statuses(path)).to.deep.equal([before])
      await write()
      expect(await statuses(path)).to.deep.equal([after])
      // The cached list was updated in place, so the change has caused no datastore read.
      const cached = (await two.askGateway('GET', `/cache/gateway_acls_consumer:${await idOf('bob')}`)).body
      if (path.endsWith('bob')) expect(groupsOf(cached)).to.have.members(groupsOf(await rowsOf(bobs)))
    })
  }

  it('applies a new group at once, ten times with a new route', async () => {
    for (let i = 0; i < 10; i++) {
      await guardedRoute(`route-${i}`, { allow: [`group-${i}`] })
      expect(await statuses(`/route-${i}?apikey=bob`)).to.deep.equal([403])
      await written('POST', bobs, { group: `group-${i}` })
      expect(await statuses(`/route-${i}?apikey=bob`)).to.deep.equal([200])
    }
  })
})
