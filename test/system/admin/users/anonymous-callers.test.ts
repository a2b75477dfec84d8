// A property: no sequence of a consumer-admin's writes changes the response to a request without a
// credential.
import { expect } from 'chai'
import fc from 'fast-check'
import type { JsonObject } from '../../../../src/base/json.ts'
import {
  type Ask,
  addUser,
  adminClientOf,
  emergencyToken,
  filesOf,
  withUsers,
} from '../../../support/admin/users.ts'
import { describeWithKeyring } from '../../../support/datastore/keyring-variants.ts'
import { NodeGroup } from '../../../support/node/node-group.ts'
import type { NodeProcess } from '../../../support/node/node-process.ts'

type Write = readonly [request: string, body?: JsonObject]

const idOf = (n: number) => `abcdef00-0000-4000-8000-00000000000${n}`
const [guestId, absentId, aclId, membershipId] = [idOf(1), idOf(2), idOf(3), idOf(4)]
const ban = { name: 'request-termination', config: { status_code: 401 } }

/** By route: the value of `anonymous`, and the lists of an acl plugin. */
const doors: Readonly<Record<string, readonly [anonymous: string | null, acl?: JsonObject]>> = {
  closed: [null],
  banned: ['nobody'],
  'banned-by-group': ['visitor'],
  open: [guestId],
  allowing: [guestId, { allow: ['staff'] }],
  denying: [guestId, { deny: ['strangers'] }],
  'absent-name': ['absent'],
  'absent-id': [absentId],
}

const consumers = [
  { username: 'nobody', plugins: [ban] },
  { username: 'visitor', groups: [{ name: 'blocked' }] },
  { id: guestId, username: 'guest', acls: [{ id: idOf(5), group: 'strangers' }] },
  { username: 'ann' },
]

const someone = fc.constantFrom('nobody', 'visitor', 'guest', 'absent', guestId, absentId, 'ann', 'bob')
const writes = fc
  .tuple(someone, someone, fc.constantFrom('staff', 'strangers'), fc.constantFrom(aclId, idOf(5)))
  .chain(([one, other, group, acl]) =>
    fc.constantFrom<Write>(
      ['POST /consumers', { username: one }],
      ['POST /consumers', { id: absentId, username: one }],
      [`PUT /consumers/${one}`, { username: other }],
      [`PUT /consumers/${one}`, { id: absentId }],
      [`PATCH /consumers/${one}`, { username: `${other}-2` }],
      [`PATCH /consumers/${one}`, { username: other }],
      [`PATCH /consumers/${one}`, { custom_id: other }],
      [`DELETE /consumers/${one}`],
      [`POST /consumers/${one}/key-auth`, {}],
      [`POST /consumers/${one}/acls`, { id: acl, group }],
      [`PUT /consumers/${one}/acls/${acl}`, { group }],
      [`PATCH /acls/${acl}`, { consumer: { id: guestId } }],
      [`PATCH /acls/${acl}`, { group }],
      [`PATCH /acls/${acl}/consumer`, { username: other }],
      [`DELETE /acls/${acl}`],
      [`POST /consumers/${one}/consumer_groups`, { group: 'blocked' }],
      [
        `PUT /consumer_groups/blocked/consumer_group_consumers/${membershipId}`,
        { consumer: { id: guestId } },
      ],
      [`DELETE /consumers/${one}/consumer_groups`],
      ['DELETE /consumer_groups/blocked/consumers'],
    ),
  )

describeWithKeyring('callers without a credential', (keyring_keys) => {
  let group: NodeGroup
  let node: NodeProcess
  let portal: Ask

  before(async () => {
    group = await NodeGroup.make()
    node = await group.start({ ...withUsers, keyring_keys })
    portal = adminClientOf(node, await addUser(node, 'portal', 'consumer-admin'))
    const routes = Object.entries(doors).map(([name, [anonymous, acl]]) => ({
      name,
      paths: [`/${name}`],
      plugins: [{ name: 'key-auth', config: { anonymous } }, ...(acl ? [{ name: 'acl', config: acl }] : [])],
    }))
    const services = [{ name: 'shop', url: group.upstream.url, routes }]
    const files = filesOf({ services, consumers, consumer_groups: [{ name: 'blocked', plugins: [ban] }] })
    expect(
      (await adminClientOf(node, emergencyToken)('POST /config/apply', files)).body.errors,
    ).to.deep.equal([])
  })
  after(() => group?.remove())

  /** A service can vary its response by the headers that identify the consumer, so these count too. */
  async function callDoor(name: string) {
    const { status, body } = await node.call(`/${name}`)
    const identity = Object.entries(body?.headers ?? {}).filter(([header]) => header.includes('consumer'))
    return { name, status, identity }
  }

  it("get the same responses after any of a consumer-admin's writes", async () => {
    const callAll = () => Promise.all(Object.keys(doors).map(callDoor))
    const expected = await callAll()
    expect(expected.filter(({ status }) => status === 200).map(({ name }) => name)).to.deep.equal(['open'])
    const seed = Number(process.env.SEED ?? 1 + keyring_keys.length)
    const accepted: Write[] = []
    for (const write of fc.sample(writes, { seed, numRuns: 300, unbiased: true })) {
      const { status, text } = await portal(...write)
      expect(status, text).to.be.below(500)
      if (status >= 400) continue
      accepted.push(write)
      expect(await callAll(), `SEED=${seed}, after ${JSON.stringify(accepted)}`).to.deep.equal(expected)
    }
    expect(await callAll()).to.deep.equal(expected)
    expect(accepted).to.have.length.above(20)
  })

  it('keep their anonymous consumer: a change to it is rejected with the name of the plugin', async () => {
    const { status, text } = await portal('PATCH /consumers/nobody', { username: 'x' })
    expect([status, text.includes('key-auth')], text).to.deep.equal([403, true])
  })
})
