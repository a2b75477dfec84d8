// Tests upstreams that send a malformed response, or more than one. The client must never get it as a valid
// response, and the connection must not carry another request.

import net, { type AddressInfo, type Socket } from 'node:net'
import { expect } from 'chai'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route } from '../../../support/proxy/models.ts'
import { ask, exchange } from '../../../support/proxy/raw-http.ts'
import { type HostileResponse, hostileResponses } from './hostile/hostile-responses.ts'

const fine = 'HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nfine'

describe('hostile upstream responses', () => {
  let gateway: TestGateway
  /** The bytes that an upstream sends for each request, and what it then does with its connection. */
  let answer: (socket: Socket, request: number) => void
  let connections: number
  let requests: number
  let server: net.Server

  before(async () => {
    server = net.createServer((socket) => {
      connections++
      socket.on('error', () => {})
      socket.on('data', () => answer(socket, ++requests))
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    gateway = await new TestGateway().start()
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    route.forward(gateway, { host: 'test', url, streamsBodies: true })
  })
  after(async () => {
    await gateway.stop()
    await new Promise((resolve) => server.close(resolve))
  })
  beforeEach(() => {
    connections = 0
    requests = 0
  })

  const get = 'GET / HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n'

  function firstSays({ bytes, closes }: Pick<HostileResponse, 'bytes' | 'closes'>): void {
    answer = (socket, request) => {
      if (request > 1) socket.end(fine)
      else if (closes) socket.end(bytes, 'latin1')
      else socket.write(bytes, 'latin1')
    }
  }

  for (const hostile of hostileResponses) {
    const what = hostile.status === 'cut' ? 'cut, so that it is not taken for whole' : hostile.status
    it(`handles ${hostile.name} by ${what}, and opens another connection for the next request`, async () => {
      firstSays(hostile)
      const reply = await exchange(gateway.port, get)
      if (hostile.status === 'cut') {
        if (reply !== '')
          expect(reply)
            .not.match(/0\r\n\r\n$/)
            .not.match(/Content-Length: 5/)
      } else expect(reply.match(/HTTP\/1\.1 (?!103)(\d+) /g)).deep.equal([`HTTP/1.1 ${hostile.status} `])
      expect((await ask(gateway.port, '/')).body).equal('fine')
      expect(connections).equal(2)
    })
  }

  it('ignores bytes behind a response, and opens another connection for the next request', async () => {
    for (const behind of ['garbage', 'HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\npoison']) {
      for (const isLater of [false, true]) {
        connections = 0
        requests = 0
        answer = (socket, request) => {
          if (request > 1) socket.end(fine)
          else if (!isLater) socket.write(fine + behind)
          else socket.write(fine, () => fairClock.after(20, () => socket.write(behind)))
        }
        const first = await exchange(gateway.port, get)
        if (first.includes('200 OK')) expect(first).match(/fine$/)
        await fairClock.sleep(50)
        expect((await ask(gateway.port, '/')).body, `${behind} ${isLater}`).equal('fine')
        expect(connections, `${behind} ${isLater}`).equal(2)
      }
    }
  })
})
