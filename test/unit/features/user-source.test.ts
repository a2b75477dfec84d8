import { expect } from 'chai'
import type { LogWatcher } from '../../../src/admin/server/log-view.ts'
import { userSourceOf } from '../../../src/features/users/user-source.ts'
import type { Lookup, Table } from '../../../src/model/tables/define.ts'
import type { Agent } from '../../../src/node/agent/agent.ts'
import { OneUser, userWith } from '../../support/admin/request-context.ts'

describe("the users in a node's catalog", () => {
  const user = userWith('token')
  const events = new OneUser(user)
  const find = async (_: Table, { by }: Lookup, [value]: string[]) => ({
    value: user[by.join()] === value ? user : null,
  })
  const sourceOf = (catalog: object, isStale = false) =>
    userSourceOf({ catalog, events } as unknown as Agent, () => isStale)

  it('are found by the hash of their token', async () => {
    expect(await sourceOf({ find }).find(user.token_hash)).to.equal(user)
    expect(await sourceOf({ find }).find('token')).to.equal(null)
  })

  it('are unknown, with 503, while the node is stale or its catalog fails', async () => {
    for (const source of [
      sourceOf({ find }, true),
      sourceOf({ find: () => Promise.reject(new Error('away')) }),
    ])
      expect(await source.find(user.token_hash).catch((error) => error.response.status)).to.equal(503)
  })

  it("are watched in the node's events", () => {
    const watcher: LogWatcher = { apply() {}, onGap() {} }
    const watch = sourceOf({ find }).watch(watcher)
    expect([...events.watchers]).to.deep.equal([watcher])
    watch.end()
    expect(events.watchers.size).to.equal(0)
  })
})
