import { setImmediate as settled } from 'node:timers/promises'
import { expect } from 'chai'
import { UserRequest } from '../../../../src/admin/server/user-request.ts'
import type { UserRow } from '../../../../src/model/entities/users.ts'
import { usersTable } from '../../../../src/model/stored.ts'
import { contextOf, OneUser, userWith } from '../../../support/admin/request-context.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

const dayMs = 86_400_000

function begin(line: string, fields: Partial<UserRow> = {}) {
  const [ctx, clock] = [contextOf(line), new ManualClock()]
  const users = new OneUser(userWith('token', { roles: ['admin', 'read-only'], ...fields }))
  return { ctx, clock, users, socket: ctx.req.socket, request: new UserRequest(ctx, 'token', users, clock) }
}

async function admitted(line: string, fields?: Partial<UserRow>) {
  const begun = begin(line, fields)
  expect(await begun.request.authenticate()).to.equal(begun.users.row)
  return begun
}

/** The client holds back the body of a write. */
async function heldBack(fields?: Partial<UserRow>) {
  const write = await admitted('POST /services', fields)
  write.ctx.req.complete = false
  return write
}

describe("a request with a user's token", () => {
  it('is rejected if the user is disabled, expired, or has another token', async () => {
    for (const fields of [{ enabled: false }, { expires_at: 0 }, { token_hash: 'other' }])
      expect(await begin('GET /', fields).request.authenticate()).to.equal(undefined)
  })

  it('is rejected if the user is deleted during the lookup, even if the node skips the event', async () => {
    for (const remove of [(users: OneUser) => users.change(null), (users: OneUser) => users.skipTo(null)]) {
      const { request, users, socket } = begin('GET /')
      const found = request.authenticate()
      remove(users)
      expect(socket.writableCorked).to.equal(0)
      expect(await found).to.equal(undefined)
    }
  })

  it('notices a change and a skipped event during the same lookup', async () => {
    const { request, users } = begin('GET /')
    const found = request.authenticate()
    users.change({ comment: 'leaves today' })
    users.skipTo(null)
    expect(await found).to.equal(undefined)
  })

  it('uses the roles that the user has after a change during the lookup', async () => {
    const { request, users } = begin('GET /')
    const found = request.authenticate()
    users.change({ roles: ['read-only'] })
    expect((await found)?.roles).to.deep.equal(['read-only'])
    request.checkResponse()
  })

  for (const [what, fields] of Object.entries({
    'is deleted': null,
    'is disabled': { enabled: false },
    'loses one of its roles': { roles: ['read-only'] },
    'gets another token': { token_hash: 'other' },
    'leaves its token to another user': { id: '2' },
    'gets an expiry in the past': { expires_at: 0 },
  }))
    it(`loses the connection of an unfinished write if the user ${what}`, async () => {
      const { users, socket } = await heldBack()
      users.change(fields)
      expect(socket.destroyed).to.equal(true)
    })

  it('keeps its connection if the user gains a role, or other rows change', async () => {
    const { users, socket } = await heldBack()
    users.change({ roles: ['super-admin', 'admin', 'read-only'], comment: 'promoted' })
    users.announce(usersTable.name, null, userWith('new'))
    users.announce(usersTable.name, userWith('other'), null)
    users.announce('badges', users.row, null)
    expect(socket.destroyed).to.equal(false)
  })

  it('loses its connection when the user expires, however far in the future that is', async () => {
    const { clock, users, socket } = await heldBack({ expires_at: 1000 })
    clock.advance(999)
    users.change({ expires_at: 2000 })
    expect(clock.idleMs).to.equal(1001)
    users.change({ expires_at: 100 * dayMs })
    expect(clock.idleMs).to.be.below(2 ** 31)
    clock.advance(100 * dayMs - 1000)
    expect(socket.destroyed).to.equal(false)
    clock.advance(1)
    expect(socket.destroyed).to.equal(true)
  })

  it('gets no response to a read after a revocation, but still gets the response to a write', async () => {
    const [read, write] = [await admitted('GET /'), await admitted('POST /')]
    read.request.checkResponse()
    for (const { users } of [read, write]) users.change(null)
    expect(() => read.request.checkResponse()).to.throw('Unauthorized')
    write.request.checkResponse()
    expect([read.socket.destroyed, write.socket.destroyed]).to.deep.equal([false, false])
  })

  it('closes an event stream that has opened after the revocation', async () => {
    const { ctx, users, request, socket } = await admitted('GET /events')
    users.change(null)
    ctx.respond = false
    expect(() => request.checkResponse()).to.throw('Unauthorized')
    expect(socket.destroyed).to.equal(true)
  })

  it('sends nothing after skipped events until it has found the user again', async () => {
    const { users, socket } = await heldBack()
    users.skipTo(users.row)
    expect(socket.writableCorked).to.equal(1)
    await settled()
    expect([socket.writableCorked, socket.destroyed]).to.deep.equal([0, false])
  })

  it('loses its connection after skipped events if the user was deleted, or the lookup fails', async () => {
    const [gone, unknown] = [await heldBack(), await heldBack()]
    unknown.users.find = () => Promise.reject(new Error('unavailable'))
    for (const { users } of [gone, unknown]) users.skipTo(null)
    await settled()
    expect([gone.socket.destroyed, unknown.socket.destroyed]).to.deep.equal([true, true])
  })

  it('leaves no watcher or timer, and does not close the connection once the request has ended', async () => {
    const { request, users, clock, socket } = await heldBack({ expires_at: 1000 })
    users.find = () => Promise.reject(new Error('unavailable'))
    users.skipTo(null)
    request[Symbol.dispose]()
    await settled()
    expect([users.watchers.size, clock.pending, socket.destroyed]).to.deep.equal([0, 0, false])
  })

  it('watches an event stream after its handler has returned, until it closes', async () => {
    const { ctx, request, users, socket } = await admitted('GET /events')
    ctx.respond = false
    request[Symbol.dispose]()
    users.change(null)
    expect(socket.destroyed).to.equal(true)
    ctx.res.emit('close')
    expect(users.watchers.size).to.equal(0)
  })
})
