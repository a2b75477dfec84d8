import { expect } from 'chai'
import type { TokenOptions } from '../../../../src/admin/server/known-tokens.ts'
import { TokenConnections } from '../../../../src/admin/server/token-connections.ts'
import { contextOf, fakeSocket, noTokens, OneUser } from '../../../support/admin/request-context.ts'

const users = new OneUser(null)

function send(connections: TokenConnections, token: string, socket = fakeSocket()) {
  connections.track(contextOf('POST /', { 'kong-admin-token': token }, socket).req)
  return socket
}

/** Opens a connection with each token, and returns the tokens of those that the reloads close. */
function closedBy(first: Partial<TokenOptions>, ...reloads: Partial<TokenOptions>[]): string[] {
  const connections = new TokenConnections({ ...noTokens, ...first })
  const sockets = ['a', 'b', 'unknown'].map((token) => ({ token, socket: send(connections, token) }))
  for (const options of reloads) connections.reload({ ...noTokens, ...options })
  return sockets.filter(({ socket }) => socket.destroyed).map(({ token }) => token)
}

describe('the connections of admin tokens', () => {
  const tokens = ['a', 'b']

  it('close if their token is removed or has other rights, and stay open if it is renamed', () => {
    expect(closedBy({ tokens }, { tokens: ['renamed:b'] })).to.deep.equal(['a'])
    expect(closedBy({ tokens }, { tokens: ['a'], readTokens: ['b'] })).to.deep.equal(['b'])
  })

  it("close if users are turned off and their token may be a user's", () => {
    expect(closedBy({ tokens, users }, { tokens })).to.deep.equal(['unknown'])
    expect(closedBy({ tokens }, { tokens, users }, { tokens })).to.deep.equal(['unknown'])
    expect(closedBy({ tokens, users }, { tokens, users })).to.deep.equal([])
    expect(closedBy({ tokens }, { tokens }, { tokens })).to.deep.equal([])
  })

  it('are tracked by their latest request only, as a reverse proxy sends the requests of many callers', () => {
    const connections = new TokenConnections({ ...noTokens, tokens })
    const socket = send(connections, 'b', send(connections, 'a'))
    connections.reload({ ...noTokens, tokens: ['b'] })
    expect([socket.destroyed, socket.listenerCount('close')]).to.deep.equal([false, 1])
  })

  it('are forgotten once they have closed', () => {
    const connections = new TokenConnections({ ...noTokens, tokens })
    const [later, before] = [send(connections, 'a'), send(connections, 'a', fakeSocket().destroy())]
    later.emit('close')
    for (const socket of [later, before])
      socket.destroy = () => expect.fail('the connection is still tracked')
    connections.reload(noTokens)
  })
})
