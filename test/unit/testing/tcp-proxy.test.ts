import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { expect } from 'chai'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { nextEvent } from '../../support/wait.ts'

describe('TcpProxy', () => {
  const echo = createServer((socket) => socket.on('error', () => {}).pipe(socket))
  let proxy: TcpProxy

  const open = () => connect(proxy.port, '127.0.0.1').on('error', () => {})
  const exchange = async (socket: Socket, text = 'a') => {
    socket.write(text)
    return String(await nextEvent(socket, 'data'))
  }

  before(() => once(echo.listen(0, '127.0.0.1'), 'listening'))
  beforeEach(async () => {
    proxy = await TcpProxy.to('127.0.0.1', (echo.address() as AddressInfo).port)
    proxy.delayMs = 10
  })
  afterEach(() => proxy.stop())
  after(() => echo.close())

  it('counts the handshake and each sequential exchange as a round trip, and concurrent exchanges only once', async () => {
    const [one, other] = [open(), open()]
    expect(await proxy.countRoundTrips(() => exchange(one))).to.equal(2)
    await exchange(other)
    expect(await proxy.countRoundTrips(() => exchange(one).then(() => exchange(other)))).to.equal(2)
    expect(await proxy.countRoundTrips(() => Promise.all([exchange(one), exchange(other)]))).to.equal(1)
  })

  it('delivers after `resume` the data that was in flight when it was isolated', async () => {
    const socket = open()
    const received = Promise.withResolvers<unknown>()
    proxy.onRequest = received.resolve
    const answer = exchange(socket, 'held')
    await received.promise
    proxy.isolate()
    proxy.resume()
    expect(await answer).to.equal('held')
  })
})
